/**
 * The nftables table of a node, as the JSON of libnftables-json(5) in the form in which nft lists it, so that
 * desired and observed state compare (tables/json-notation.ts). It changes with networks and published ports, not when
 * a container starts. It changes when a node joins (vxlan-senders.ts, outside-clients.ts), or when the host gets another
 * link (transit.ts) or gateway (unassigned.ts), or a tenant's machine another block (tenant-machines.ts).
 *
 * - `antispoof` and `sources…` drop packets that arrive by the wrong path: see source-table.ts.
 * - `arrivals` and `from_…` check revoked nodes and the machines of tenants: see revoked.ts and tenant-machines.ts.
 * - `forward`, `input` and `output` call the chains that follow routing: see hooks.ts.
 * - `fenced` keeps the addresses of an ended node lease on the node: see fence.ts.
 * - `source_nat` gives traffic that leaves the fabric the node's address, for networks that ask for it.
 * - `isolation` separates networks: see isolation.ts.
 * - `denied` closes outside ranges to a network: see denied.ts.
 * - `tenant_floor…` and `publish_remote` keep tenants from each other and from the nodes: see tenant-floor.ts.
 * - `from_host_bridge` and `to_host_bridge` separate networks from the host's own bridges: see separation.ts.
 * - `transit` keeps the host from becoming a router: see transit.ts.
 * - `outside_clients` leaves other machines to the host's firewall: see outside-clients.ts.
 * - `invalid_…` drop segments that would end a translated connection: see invalid-packets.ts.
 * - `refuse` and `record` count and sample refused packets: see refusals.ts.
 * - `vxlan_senders` closes the VXLAN port to other machines: see vxlan-senders.ts.
 * - Encrypted networks fail closed: see wireguard.ts.
 *
 * No name may be a keyword of nft(8), or a saved ruleset would not load.
 *
 * An accept in this table does not overrule a drop in another. For Docker's see docker-filter.ts; a host whose
 * FORWARD policy is drop for another reason needs its own accept for the pools.
 */
import type { NodeDesired } from "../desired.ts";
import { nftFamily, nftTableName } from "../entry/ownership.ts";
import { type HookInput, hookChains } from "./hooks.ts";
import { probeDetours, untrackedProbes } from "./probes.ts";
import { publishedChains, publishedSets, publishedSources } from "./published.ts";
import { refusalChains } from "./refusals.ts";
import { revokedSourceRules } from "./revoked.ts";
import { segmentSources } from "./segment.ts";
import { preroutingChains } from "./source-rules.ts";
import { sourceSets } from "./source-scope.ts";
import { chain, field, match, type NftObject, protocols, rule } from "./syntax.ts";
import { floorSets, remotePortChains } from "./tenant-floor.ts";
import { machineSourceRules } from "./tenant-machines.ts";
import { encryptedOutputChain } from "./wireguard.ts";

export type TableInput = HookInput & Pick<NodeDesired, "published" | "pathProbes">;

/** Hook priority by name in nft(8): srcnat. */
const srcnatPriority = 100;
/** After the reassembly of fragments, and before `antispoof`. */
const arrivalPriority = -310;

/** The desired objects of the table. */
export function nodeTable(input: TableInput): NftObject[] {
  const { networks, published = [] } = input;
  return [
    { table: { family: nftFamily, name: nftTableName } },
    ...refusalChains(),
    ...sourceSets(input),
    ...floorSets(input),
    ...publishedSets(published),
    ...arrivalChain(input),
    ...preroutingChains(input, probeDetours(input)),
    ...hookChains(input),
    chain("source_nat", "nat", "postrouting", srcnatPriority),
    ...publishedSources(published),
    ...segmentSources(networks),
    ...masquerading(),
    ...publishedChains(input),
    ...remotePortChains(input),
    ...encryptedOutputChain(input),
    ...untrackedProbes(input),
  ];
}

/** Absent without rules, because a base chain costs every packet. */
function arrivalChain(input: TableInput): NftObject[] {
  const name = "arrivals";
  const objects = [...revokedSourceRules(name, input), ...machineSourceRules(name, input)];
  return objects.length === 0 ? [] : [chain(name, "filter", "prerouting", arrivalPriority), ...objects];
}

/**
 * UDP keeps its port while that is free, as on Docker's bridge: a program that learns its outside port from a STUN server
 * expects its peers to see the same one (RFC 4787, REQ-1). Two kinds of packets get random ports:
 *
 * - TCP, because two connections that choose the same free port at once lose a SYN.
 * - UDP from the port of one of the node's tunnels. The packets of other nodes could otherwise match the container's flow
 *   as its replies, and the container would receive them.
 */
function masquerading(): NftObject[] {
  const randomized = [
    match("==", { meta: { key: "l4proto" } }, "tcp"),
    match("==", field("udp", "sport"), "@own_ports"),
  ];
  return protocols.flatMap(([family, ip]) => {
    const leaves = [
      match("==", field(ip, "saddr"), `@masquerade${family}`),
      match("!=", field(ip, "daddr"), `@pools${family}`),
    ];
    return [
      ...randomized.map((kind) =>
        rule("source_nat", ...leaves, kind, { masquerade: { flags: "fully-random" } }),
      ),
      rule("source_nat", ...leaves, { masquerade: null }),
    ];
  });
}
