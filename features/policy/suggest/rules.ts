/** Makes rules of peers: each peer gets the ports on which it was seen, or their range, and peers with the same ports share a rule. Pure. */
import type { KubernetesPolicy } from "../../../policy/index.ts";
import type { Contact } from "./contacts.ts";
import type { Peer, WrittenPeer } from "./peers.ts";
import { listed } from "./workloads.ts";

type WrittenPort = NonNullable<NonNullable<KubernetesPolicy["spec"]["egress"]>[number]["ports"]>[number];

export interface Rule {
  readonly peers: readonly { readonly written: WrittenPeer; readonly comments: readonly string[] }[];
  /** Empty: all traffic. */
  readonly ports: readonly WrittenPort[];
}

/** Peers, names or ports in one rule, so that any rule fits into a policy. */
const ruleItemsMax = 50;
/** RFC 863. */
const discardPort = 9;
const privilegedPortMax = 1023;
const randomPortsMin = 3;
const protocols = ["TCP", "UDP", "SCTP"] as const;

export function rulesOf(peers: readonly Peer[]): readonly Rule[] {
  const withPorts = peers.map(({ written, comments, contacts }) => {
    const flows = contacts.map(({ flow }) => flow);
    const portless = new Set(flows.flatMap(({ protocol, port }) => (port === undefined ? protocol : [])));
    if (portless.size === 0)
      return { written, comments: [...comments, ...randomPortsComments(contacts)], ports: portsOf(contacts) };
    const comment = `all traffic, because no rule can name the protocol ${[...portless].sort().join(" or ")}`;
    return { written, comments: [...comments, comment], ports: [] };
  });
  const sorted = withPorts.toSorted((a, b) => compare(a.written, b.written));
  const groups = [...Map.groupBy(sorted, ({ ports }) => JSON.stringify(ports)).values()];
  return groups.flatMap((group) => {
    const ports = group[0]?.ports ?? [];
    return chunks(group).flatMap((some) =>
      chunks(ports).map((part) => ({ peers: withNamesJoined(some), ports: part })),
    );
  });
}

/** Returns the rules for names that need only their lookup. A limit of queries knows no other list than that of the rules. */
export function lookupRules(names: readonly string[]): readonly Rule[] {
  const comments = ["looked up without a connection; the discard port allows only the lookup"];
  return chunks(names)
    .filter((some) => some.length > 0)
    .map((some) => ({
      peers: [{ written: { domainNames: [...some] }, comments }],
      ports: [{ protocol: "UDP", port: discardPort }],
    }));
}

/** Returns the ports of one peer that look as if it chose them per connection, as passive FTP does; none if they are few. */
function usedOnce(contacts: readonly Contact[]): readonly number[] {
  const flows = contacts.flatMap(({ flow, range }) => (range ? [] : flow));
  const once = [...Map.groupBy(flows, ({ port = 0 }) => port)].flatMap(([port, own]) =>
    port > privilegedPortMax && own.length === 1 && own[0]?.count === 1 ? port : [],
  );
  return once.length >= randomPortsMin ? once.sort((a, b) => a - b) : [];
}

/** Returns a comment if a single port of the peer may be another one in the next run. */
export function randomPortsComments(contacts: readonly Contact[]): readonly string[] {
  const ports = usedOnce(contacts);
  const doubtful = contacts.flatMap(({ flow, isDoubtful }) => (isDoubtful ? `${flow.port}` : []));
  const used = `${ports.length} ports from ${ports[0]} to ${ports.at(-1)} were each used once`;
  if (ports.length > 0) return [`${used}; if they are random, allow their whole range with endPort`];
  return doubtful.length > 0
    ? [
        `the kernel may have chosen port ${listed(doubtful)}; if so, make it fixed, or allow its range with endPort`,
      ]
    : [];
}

/** Adjacent ports and ranges become one range. Port 0 cannot be written, so it takes all ports of its protocol. */
function portsOf(contacts: readonly Contact[]): readonly WrittenPort[] {
  return protocols.flatMap((protocol): WrittenPort[] => {
    const ranges = contacts
      .filter(({ flow }) => flow.protocol.toUpperCase() === protocol)
      .map(({ flow: { port = 0 }, range }) => range ?? { first: port, last: port })
      .sort((a, b) => a.first - b.first);
    if (ranges[0]?.first === 0) return [{ protocol }];
    const joined: { first: number; last: number }[] = [];
    for (const { first, last } of ranges) {
      const previous = joined.at(-1);
      if (previous && first <= previous.last + 1) previous.last = Math.max(previous.last, last);
      else joined.push({ first, last });
    }
    return joined.map(({ first, last }) => ({
      protocol,
      port: first,
      ...(last > first && { endPort: last }),
    }));
  });
}

function withNamesJoined(peers: Rule["peers"]): Rule["peers"] {
  const named = peers.filter(({ written }) => written.domainNames);
  const joined = {
    written: { domainNames: named.flatMap(({ written }) => written.domainNames ?? []) },
    comments: [...new Set(named.flatMap(({ comments }) => comments))],
  };
  return [...peers.filter(({ written }) => !written.domainNames), ...(named.length > 0 ? [joined] : [])];
}

/** Selectors first, then names, then addresses. The same flows give the same text, in whatever order they came. */
function compare(a: WrittenPeer, b: WrittenPeer): number {
  const rank = ({ domainNames, ipBlock }: WrittenPeer) => (ipBlock ? 2 : domainNames ? 1 : 0);
  return rank(a) - rank(b) || (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1);
}

/** Returns one empty chunk for no items. */
function chunks<T>(items: readonly T[]): readonly (readonly T[])[] {
  return Array.from({ length: Math.ceil(items.length / ruleItemsMax) || 1 }, (_, i) =>
    items.slice(i * ruleItemsMax, (i + 1) * ruleItemsMax),
  );
}
