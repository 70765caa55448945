/** The members of a `FilterRig` for tests of network policies, and the packets that the reference implementation expects. */
import { type Family, parseCidr, parseIp } from "../../base/addr/index.ts";
import type { FilterInput, LearnedAddress } from "../../features/policy/kernel/filter-input.ts";
import type { PolicyFilter } from "../../features/policy/kernel/policy-filter.ts";
import type { Kernel } from "../../kernel/index.ts";
import { refusalCountsSet } from "../../overlay/index.ts";
import {
  decide,
  decideAudit,
  GroupIndex,
  type Labels,
  type NetworkPolicy,
  type Pod,
} from "../../policy/index.ts";
import { ipOf, probedPorts, type RigMember } from "./filter-rig.ts";

export interface Member extends RigMember {
  readonly network?: string;
  readonly labels?: Labels;
  readonly pod?: Pod | "unknown";
  /** The addresses that it got from DNS. */
  readonly learned?: readonly LearnedAddress[];
}

const ips = (...texts: string[]) => texts.map((text) => parseIp(text));

/** `ports` are the numbers of its UDP ports `api` and `admin`. */
export function pod(number: number, scope: string, labels: Labels, ...ports: number[]): Member {
  const [cluster = "", namespace = ""] = scope.split(":");
  const namedPorts = ports.map((port, i) => ({
    name: i === 0 ? "api" : "admin",
    protocol: "udp" as const,
    port,
  }));
  const name = `p${number}`;
  return {
    name,
    ips: ips(`10.3.0.${number}`, `fd03::${number}`),
    network: "pods",
    labels: {},
    pod: {
      cluster,
      namespace,
      name,
      labels,
      namespaceLabels: { stage: namespace === "a" ? "prod" : "dev" },
      namedPorts,
    },
  };
}

const networks = [
  { name: "a", pools: [parseCidr("10.1.0.0/24"), parseCidr("fd01::/64")] },
  { name: "b", pools: [parseCidr("10.2.0.0/24")] },
  { name: "pods", pools: [parseCidr("10.3.0.0/24"), parseCidr("fd03::/64")] },
];
export const outside: Member = { name: "outside", ips: ips("192.0.2.9", "2001:db8::9"), isRemote: true };
export const members: readonly Member[] = [
  { name: "a1", ips: ips("10.1.0.1", "fd01::1"), network: "a", labels: { app: "web", tier: "front" } },
  { name: "a2", ips: ips("10.1.0.2", "fd01::2"), network: "a", labels: { app: "db" } },
  { name: "a3", ips: ips("10.1.0.130"), network: "a", labels: {} },
  { name: "b1", ips: ips("10.2.0.1"), network: "b", labels: { app: "web" } },
  { name: "b2", ips: ips("10.2.0.2"), network: "b", labels: { app: "db", tier: "front" } },
  pod(1, "k:a", { app: "web" }, 80, 81),
  pod(2, "k:a", { app: "db", tier: "front" }, 81),
  pod(3, "k:b", { app: "web" }, 81, 80),
  { ...pod(4, "k:a", { app: "db" }, 80), isRemote: true },
  { ...pod(5, "other:a", { app: "web", tier: "front" }, 81, 80), isRemote: true },
  outside,
];

/** Yields the packets of a probe. This node decides only for its own endpoints. */
function* probes(policies: readonly NetworkPolicy[], family: Family, all: readonly Member[]) {
  const ends = all.flatMap((member) => {
    const ip = ipOf(member, family);
    return ip ? [{ ...member, ip }] : [];
  });
  for (const from of ends)
    for (const to of ends.filter((end) => end !== from))
      for (const port of probedPorts) {
        const names = (from.learned ?? []).flatMap(({ destination, name }) =>
          destination === to.ip ? name : [],
        );
        const connection = { from, to: { ...to, names }, protocol: "udp", port } as const;
        const refusing = (by: typeof decide, direction: "egress" | "ingress") => {
          const decision = by(policies, connection, direction);
          return decision.kind === "refused" && !(direction === "egress" ? from : to).isRemote
            ? decision.policies
            : undefined;
        };
        yield { text: `${from.name} ${to.name}:${port}`, refusing };
      }
}

/** Returns what `FilterRig.probe` must return. */
export function expected(policies: readonly NetworkPolicy[], family: Family = 4, all = members): string[] {
  return [...probes(policies, family, all)]
    .filter(({ refusing }) => !refusing(decide, "egress") && !refusing(decide, "ingress"))
    .map(({ text }) => text)
    .toSorted();
}

/** Returns the packets of one probe that audit mode must count, by `DIRECTION POLICY,POLICY`. */
export function expectedAudits(
  policies: readonly NetworkPolicy[],
  family: Family = 4,
  all = members,
): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const { refusing } of probes(policies, family, all))
    for (const direction of refusing(decide, "egress") ? [] : (["egress", "ingress"] as const)) {
      const names = refusing(decideAudit, direction)?.map(({ network, name }) => `${network}/${name}`);
      const cause = names && `${direction} ${names.toSorted().join()}`;
      if (cause) counts[cause] = (counts[cause] ?? 0) + 1;
    }
  return counts;
}

/** Members of other nodes are known only by the groups that those nodes would publish. */
export function inputOf(policies: readonly NetworkPolicy[], all = members): FilterInput {
  const index = GroupIndex.of(policies);
  const remote = all.filter(({ isRemote }) => isRemote);
  return {
    policies,
    networks,
    endpoints: all.flatMap(({ isRemote, network = "", labels, ...rest }) =>
      isRemote ? [] : [{ ...rest, network, labels }],
    ),
    remoteMembers: (id) =>
      remote.flatMap((member) => (index.groupsOf(member).includes(id) ? member.ips : [])),
    remotePorts: (id) =>
      remote.flatMap((member) =>
        index
          .portsOf(member)
          .flatMap(({ group, port }) => (group === id ? member.ips.map((ip) => ({ ip, port })) : [])),
      ),
  };
}

/** Returns the packets that audit mode counts while `send` runs, in the form of `expectedAudits`. */
export function countAudits(kernel: Kernel, filter: PolicyFilter, send: () => void): Record<string, number> {
  const read = () => kernel.traffic.nftCounts("inet", "heddle_policy", refusalCountsSet)?.packets;
  const before = read();
  send();
  const after = read();
  return Object.fromEntries(
    [...filter.refusals].flatMap(([mark, { direction, policies, isAudit }]) => {
      const packets = (after?.get(mark) ?? 0) - (before?.get(mark) ?? 0);
      return isAudit && packets > 0 ? [[`${direction} ${policies.join()}`, packets]] : [];
    }),
  );
}
