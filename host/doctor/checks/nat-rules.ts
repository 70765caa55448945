/**
 * NAT rules of other programs that take the containers' packets. The fix exempts these packets and keeps the rule, which
 * its program needs for other traffic. An operator may have meant the rule, so `--fix` does not apply it.
 *
 * Cost: the NAT tables are read only while a path without a tunnel is in use, or while the probes lose DNS queries.
 */
import { cidrContains, cidrFamily, familyOf } from "../../../base/addr/index.ts";
import { type Packet, type PacketFilter, translationOf } from "../../firewalls/filter/packet-filter.ts";
import { type ReadFilters, readNat } from "../../firewalls/filter/read-filters.ts";
import { arrivingQuery, leavingPacket } from "../../firewalls/filter/required-flows.ts";
import { distinct } from "../../firewalls/firewall.ts";
import { iptablesCommand } from "../../firewalls/iptables.ts";
import type { Check, Command, HostProblem } from "../check.ts";
import type { HostView } from "../host-view.ts";
import { uplinkOf } from "../uplink.ts";
import { containerDns, type HostUses } from "../uses.ts";

type Found = NonNullable<ReturnType<typeof translationOf>> & {
  readonly filter: PacketFilter;
  readonly packet: Packet;
};

const iptablesAccept = ["-m", "comment", "--comment", "heddle", "-j", "ACCEPT"];

/**
 * No probe shows this rule, because the probes end before NAT. So an exemption that cannot be evaluated counts as met, such
 * as the one by which kube-proxy skips packets without its mark.
 */
export const masquerade: Check<ReadFilters & { readonly outLink: string }> = {
  name: "masquerade",
  async read(host, uses) {
    const outLink = host.isRoot && uses.directEnds?.length ? linkToPeers(host, uses) : undefined;
    return outLink === undefined ? undefined : { ...(await readNat(host, "postrouting")), outLink };
  },
  whyPartial,
  judge: ({ filters, outLink }, { directEnds = [], pools }) =>
    problemsOf(
      filters,
      directEnds.map(({ from, to }) => ({ ...leavingPacket(from, to, outLink), hasBenefitOfDoubt: true })),
      "host-masquerade",
      (found) => [exemptPools(found, pools)],
    ),
};

/** The probes provide the evidence, and the rules provide the name. */
export const dnsRedirect: Check<ReadFilters> = {
  name: "dns redirect",
  read: (host, { probes }) =>
    host.isRoot && probes?.losses.some(({ isQuery }) => isQuery) ? readNat(host, "prerouting") : undefined,
  whyPartial,
  judge: ({ filters }, { pools }) =>
    problemsOf(
      filters,
      pools.flatMap(({ cidr }) => (cidrFamily(cidr) === 4 ? [arrivingQuery(cidr)] : [])),
      "host-dns-redirect",
      exemptDns,
    ),
};

function whyPartial({ unread }: ReadFilters): string | undefined {
  return unread.length > 0 ? `${unread.join(" and ")} could not be listed` : undefined;
}

/** Direct paths use the link that the node shares with others, and BGP paths otherwise use the uplink. */
function linkToPeers(host: HostView, { underlay, peers }: HostUses): string | undefined {
  const shared = host
    .addresses()
    .find(({ ip, network }) => underlay.includes(ip) && peers.some((peer) => cidrContains(network, peer)));
  return shared?.link ?? uplinkOf(host);
}

/** Returns one problem per table that translates any of the packets. */
function problemsOf(
  filters: readonly PacketFilter[],
  packets: readonly Packet[],
  code: "host-masquerade" | "host-dns-redirect",
  exempt: (found: Found) => readonly Command[],
): HostProblem[] {
  return filters.flatMap((filter) => {
    const found = packets.flatMap((packet) => {
      const translation = translationOf(filter, packet);
      return translation ? [{ ...translation, filter, packet }] : [];
    });
    if (!found[0]) return [];
    const [{ action, position, trail }] = found;
    const rule = { action, position, chain: trail.at(-1), table: filter.table, by: filter.by };
    return { code, facts: { ...rule, dns: containerDns.ip, commands: distinct(found.flatMap(exempt)) } };
  });
}

/** The exemption stands directly before the rule, so that earlier ones, such as those of kube-proxy, still apply. */
function exemptPools({ filter, packet, position, trail }: Found, all: HostUses["pools"]): Command {
  const family = familyOf(packet.to);
  const pools = all.flatMap(({ cidr }) => (cidrFamily(cidr) === family ? [cidr] : [])).join(",");
  const chain = trail.at(-1) ?? "";
  if (filter.by !== "nft")
    return [
      ...iptablesCommand(filter),
      "-I",
      chain,
      `${position}`,
      "-s",
      pools,
      "-d",
      pools,
      ...iptablesAccept,
    ];
  const ip = family === 4 ? "ip" : "ip6";
  const set = pools.includes(",") ? `{ ${pools} }` : pools;
  return [...nftInsert(filter, chain), "handle", `${position}`, ip, "saddr", set, ip, "daddr", set, "accept"];
}

/** The exemption stands first in the base chain, so that it also precedes a rule for TCP. */
function exemptDns({ filter, trail: [chain = ""] }: Found): Command[] {
  const { ip, port, protocols } = containerDns;
  return protocols.map((protocol) =>
    filter.by === "nft"
      ? [...nftInsert(filter, chain), "ip", "daddr", ip, protocol, "dport", `${port}`, "accept"]
      : [
          ...iptablesCommand(filter),
          "-I",
          chain,
          "-d",
          ip,
          "-p",
          protocol,
          "--dport",
          `${port}`,
          ...iptablesAccept,
        ],
  );
}

function nftInsert({ table }: PacketFilter, chain: string): Command {
  return ["nft", "insert", "rule", ...table.split(" "), chain];
}
