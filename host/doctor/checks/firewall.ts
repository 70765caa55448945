/**
 * A firewall that drops or untracks packets that Heddle needs, whichever program manages it. The first program that owns the table
 * provides the fix. `--fix` overrules only the firewall's default; the operator decides about a rule that names the packets.
 */

import { cidrFamily, cidrFirst, cidrOverlaps, familyOf, isLinkLocal } from "../../../base/addr/index.ts";
import { earlyRules } from "../../firewalls/early-rules.ts";
import { portVerdict } from "../../firewalls/filter/node-ports.ts";
import {
  dropOf,
  type Packet,
  type PacketFilter,
  untrackersOf,
} from "../../firewalls/filter/packet-filter.ts";
import { type ReadFilters, readFilters } from "../../firewalls/filter/read-filters.ts";
import { refusalOf } from "../../firewalls/filter/refusal.ts";
import {
  externalHosts,
  type HostLinks,
  type RequiredFlow,
  requiredFlows,
} from "../../firewalls/filter/required-flows.ts";
import { type Blocked, distinct, type Firewall } from "../../firewalls/firewall.ts";
import { firewalld } from "../../firewalls/firewalld.ts";
import { iptables, iptablesCommand } from "../../firewalls/iptables.ts";
import { nftables } from "../../firewalls/nftables.ts";
import { ufw } from "../../firewalls/ufw.ts";
import type { Check, HostProblem } from "../check.ts";
import type { HostView } from "../host-view.ts";
import { uplinkOf } from "../uplink.ts";
import type { HostUses } from "../uses.ts";

/** The last one owns all remaining tables. */
const firewalls: readonly Firewall[] = [firewalld, ufw, iptables, nftables];
/** Maximum number of source ranges of one table that are tried as clients of a public address. */
const clientRangesMax = 64;

export type FirewallFacts = ReadFilters & HostLinks;

export const firewall: Check<FirewallFacts> = {
  name: "firewall",
  needsRoot: true,
  read: async (host, uses) => ({
    ...(await readFilters(host)),
    ...(await readLinks(host, uses)),
  }),
  whyPartial: ({ unread }) => (unread.length > 0 ? `${unread.join(" and ")} could not be listed` : undefined),
  judge: ({ filters, ...links }, uses) => {
    const flows = requiredFlows(uses, links).filter((flow) => !followsLimit(filters, flow, uses));
    const blocked = flows.flatMap((flow): Blocked[] =>
      filters.flatMap((filter) => {
        const refusal = isOpenedByHeddle(filter, flow.packet.hook, uses)
          ? undefined
          : refusalOf(filter, flow.packet);
        if (!refusal || admitsSomeClients(filter, flow, uses)) return [];
        const verdict = portVerdict(filter, flow, uses);
        return verdict.kind === "limited" ? [] : [{ flow, filter, ...refusal, caution: verdict.caution }];
      }),
    );
    const byOwner = Map.groupBy(blocked, ownerOf);
    // The flows of DNS use UDP, and its fixes admit TCP too.
    const packets = flows.flatMap(({ kind, packet }): Packet[] =>
      kind === "names" || kind === "answers" ? [packet, { ...packet, protocol: "tcp" }] : [packet],
    );
    return [
      ...firewalls.flatMap((each) => problem(each, byOwner.get(each) ?? [])),
      // Both fixes count the rules of a chain, so they come one after the other.
      ...(blocked.length === 0 ? filters.flatMap((filter) => earlyRules(filter, packets)) : []),
      ...untracking(filters, flows),
    ];
  },
};

/** Packets of other nodes arrive by the link with the node's address, such as that of a VPN, unless that is a dummy. */
async function readLinks(host: HostView, { underlay }: HostUses): Promise<HostLinks> {
  const uplink = uplinkOf(host);
  const all = host.addresses();
  const { link = uplink } = all.find(({ ip }) => ip === underlay[0]) ?? {};
  const isDummy = async (name: string) =>
    name === "lo" || Boolean(await host.run(["ip", "-o", "link", "show", "dev", name, "type", "dummy"]));
  const underlayLink = link !== undefined && link !== uplink && !(await isDummy(link)) ? link : uplink;
  const addresses = all.flatMap(({ ip, link }) => (link === underlayLink && !isLinkLocal(ip) ? ip : []));
  return { uplink, underlayLink, addresses };
}

/** An operator who admits only some senders to a port has not forgotten the other family, and a fix must not open it to all. */
function followsLimit(
  filters: readonly PacketFilter[],
  { inFirstFamily: packet, ...flow }: RequiredFlow,
  uses: HostUses,
): boolean {
  if (!packet) return false;
  const stranger = { ...packet, from: externalHosts[familyOf(packet.to)] };
  return filters.some(
    (filter) =>
      dropOf(filter, stranger) &&
      (!dropOf(filter, packet) || portVerdict(filter, { ...flow, packet }, uses).kind === "limited"),
  );
}

/** firewalld and ufw have no commands for rules before routing, nor for loopback. */
function ownerOf(blocked: Blocked): Firewall | undefined {
  const { kind, packet } = blocked.flow;
  return (packet.hook === "prerouting" || kind === "loopback" ? [iptables, nftables] : firewalls).find(
    ({ owns }) => owns(blocked),
  );
}

/** Returns true for Docker's chain, until the agent has joined a fabric and added its own rules there. */
function isOpenedByHeddle({ by, chains }: PacketFilter, hook: Packet["hook"], uses: HostUses): boolean {
  const isActive = uses.isRunning && uses.pools.length > 0;
  return !isActive && hook === "forward" && by === "iptables" && chains.has("DOCKER-USER");
}

/** An operator may limit a public address to some outside clients, or to UDP. */
function admitsSomeClients(
  filter: PacketFilter,
  { kind, packet }: RequiredFlow,
  { pools }: HostUses,
): boolean {
  if (kind !== "public") return false;
  const clients = [...filter.chains.values()]
    .flatMap(({ rules }) => rules.flatMap(({ matches }) => matches))
    .flatMap(({ condition }) =>
      condition.kind === "address" && condition.direction === "from" ? condition.blocks : [],
    )
    .filter(
      (block) =>
        cidrFamily(block) === familyOf(packet.to) && !pools.some(({ cidr }) => cidrOverlaps(cidr, block)),
    )
    .slice(0, clientRangesMax)
    .map(cidrFirst);
  return [packet.from, ...clients].some((from) =>
    (["tcp", "udp"] as const).some((protocol) => !dropOf(filter, { ...packet, from, protocol })),
  );
}

/** Rules that exempt the containers' packets from conntrack. An exception for `hd*` would miss the replies. */
function untracking(filters: readonly PacketFilter[], flows: readonly RequiredFlow[]): HostProblem[] {
  const packets = flows
    .filter(({ kind }) => ["containers", "outside", "tunnel", "direct"].includes(kind))
    .map(({ packet: { outLink: _, ...packet } }): Packet => ({ ...packet, hook: "prerouting" }));
  return filters.flatMap((filter) => {
    const rules = distinct(packets.flatMap((packet) => untrackersOf(filter, packet)));
    if (rules.length === 0) return [];
    const remove =
      filter.by === "nft"
        ? ["nft", "delete", "rule", ...filter.table.split(" ")]
        : [...iptablesCommand(filter), "-D"];
    const commands = rules.map((rule) => [...remove, ...rule]);
    return { code: "host-firewall", facts: { kind: "untracks", table: filter.table, commands } };
  });
}

function problem(by: Firewall, blocked: readonly Blocked[]): HostProblem[] {
  if (blocked.length === 0) return [];
  const overruled = blocked.filter(({ isDeliberate }) => isDeliberate);
  const cautions = [...new Set(blocked.flatMap(({ caution }) => caution ?? []))];
  const { isSafe, ...fix } = by.open(blocked);
  // A reply opens no connection, and no other machine sends on loopback.
  const opensNothing =
    cautions.length === 0 &&
    overruled.every(({ flow: { kind } }) => kind === "replies" || kind === "loopback");
  const purposes = blocked.map(({ flow }) => flow.purpose);
  const chains = overruled.map(({ chain }) => chain);
  const facts = { kind: "blocks", name: by.name, purposes, chains, cautions, ...fix } as const;
  const blockedRanges = [...new Set(blocked.flatMap(({ flow }) => flow.range ?? []))];
  return [
    {
      code: "host-firewall",
      facts,
      ...(isSafe && opensNothing && { safeFix: fix }),
      ...(blockedRanges.length > 0 && { blockedRanges }),
    },
  ];
}
