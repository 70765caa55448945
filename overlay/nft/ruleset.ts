/**
 * The nftables table of a node, as the JSON of libnftables-json(5) in the form in which nft lists it, so that
 * desired and observed state compare after `canonical`. It changes only with networks and published ports, not
 * when a node joins or another container starts.
 *
 * - `antispoof` drops packets from a container whose source has no route back over the container's own veth:
 *   one rule for all containers, before conntrack. It also drops IPv4 sources in 0.0.0.0/8 (DHCP), which fib(4)
 *   lets pass, and packets to 127.0.0.0/8, because links of published ports have route_localnet. The source
 *   `::` may send ICMPv6 only, which duplicate address detection needs (RFC 4861 section 4.3).
 * - `source_nat` gives traffic that leaves the fabric the node's address, for networks that ask for it.
 * - `isolation` separates networks: see policy.ts.
 * - Encrypted networks fail closed: see wireguard.ts.
 *
 * An accept in this table does not overrule a drop in another. For Docker's see user-chain.ts; a host whose
 * FORWARD policy is drop for another reason needs its own accept for the pools.
 */

import { type Cidr, cidrFamily, type Family } from "../../addr/index.ts";
import { bridgeOf, hasSegment } from "../backends/index.ts";
import type { FabricNetwork, NodeDesired, PublishedPort } from "../desired.ts";
import { hostPrefix, nftFamily, nftTableName } from "../entry/index.ts";
import { invalidPacketObjects } from "./invalid-packets.ts";
import { policyObjects } from "./policy.ts";
import { publishedChains, publishedSources } from "./published.ts";
import {
  addressSet,
  chain,
  cidrElement,
  drop,
  field,
  match,
  type NftObject,
  rule,
  toGroup,
} from "./syntax.ts";
import { wireguardObjects } from "./wireguard.ts";

const table: NftObject = { table: { family: nftFamily, name: nftTableName } };

/** Hook priorities by name in nft(8): raw, srcnat. */
const rawPriority = -300;
const srcnatPriority = 100;

/** The desired objects of the table. */
export function nodeTable(desired: NodeDesired): NftObject[] {
  return [
    ...desiredTable(desired.networks, desired.published, desired.serviceRanges),
    ...wireguardObjects(desired),
  ];
}

/** The objects that every node has. */
export function desiredTable(
  networks: NodeDesired["networks"],
  published: readonly PublishedPort[] = [],
  serviceRanges: readonly Cidr[] = [],
): NftObject[] {
  const pools = networks.flatMap((network) => network.pools);
  const masqueraded = networks.filter((network) => network.masquerade).flatMap((network) => network.pools);
  return [
    table,
    addressSet("pools4", 4, pools),
    addressSet("pools6", 6, pools),
    addressSet("masquerade4", 4, masqueraded),
    addressSet("masquerade6", 6, masqueraded),
    chain("antispoof", "filter", "prerouting", rawPriority),
    rule("antispoof", match("!=", { meta: { key: "iifname" } }, `${hostPrefix}*`), { accept: null }),
    rule("antispoof", match("==", field("ip", "saddr"), { prefix: { addr: "0.0.0.0", len: 8 } }), drop),
    rule("antispoof", match("==", field("ip", "daddr"), { prefix: { addr: "127.0.0.0", len: 8 } }), drop),
    rule(
      "antispoof",
      match("==", field("ip6", "saddr"), "::"),
      match("==", { meta: { key: "l4proto" } }, "ipv6-icmp"),
      { accept: null },
    ),
    ...networks.flatMap(segmentMembers),
    rule(
      "antispoof",
      match("==", { fib: { result: "oif", flags: ["saddr", "iif"] } }, "0"),
      { counter: { packets: 0, bytes: 0 } },
      drop,
    ),
    chain("source_nat", "nat", "postrouting", srcnatPriority),
    ...segmentSources(networks),
    masquerade("ip", 4),
    masquerade("ip6", 6),
    ...policyObjects(networks, serviceRanges),
    ...publishedSources(published),
    ...publishedChains(published),
    ...invalidPacketObjects(),
  ];
}

/** One transaction that replaces the table's contents with these objects. */
export function replaceTable(objects: readonly NftObject[]): unknown[] {
  return [...deleteTable(), ...objects.map((object) => ({ add: object }))];
}

/** Adding first makes the deletion succeed when there is no such table. */
export function deleteTable(name = nftTableName, family: string = nftFamily): unknown[] {
  const named = { table: { family, name } };
  return [{ add: named }, { delete: named }];
}

/**
 * With bridge-nf-call-iptables, frames between the containers of a segment pass here too. The route back to a container
 * of another node is not the bridge.
 */
function segmentMembers(network: FabricNetwork): NftObject[] {
  const bridge = bridgeOf(network);
  if (bridge === undefined) return [];
  return network.pools.map((pool) => {
    const source = field(cidrFamily(pool) === 4 ? "ip" : "ip6", "saddr");
    const isMember = match("==", source, cidrElement(pool));
    return rule("antispoof", match("==", { meta: { key: "iifname" } }, bridge), isMember, { accept: null });
  });
}

/**
 * Frames to groups keep their source. A container that calls a published port of its own segment needs the host's address
 * as source; otherwise it would get the reply directly, past the host's NAT.
 */
function segmentSources(networks: NodeDesired["networks"]): NftObject[] {
  const segments = networks.filter(hasSegment);
  if (segments.length === 0) return [];
  const isPublished = match("in", { ct: { key: "status" } }, "dnat");
  return [
    rule("source_nat", toGroup, { accept: null }),
    ...segments
      .flatMap(({ pools }) => pools)
      .map((pool) => {
        const protocol = cidrFamily(pool) === 4 ? "ip" : "ip6";
        const inPool = ["saddr", "daddr"].map((name) =>
          match("==", field(protocol, name), cidrElement(pool)),
        );
        return rule("source_nat", ...inPool, isPublished, { masquerade: null });
      }),
  ];
}

function masquerade(protocol: "ip" | "ip6", family: Family): NftObject {
  return rule(
    "source_nat",
    match("==", field(protocol, "saddr"), `@masquerade${family}`),
    match("!=", field(protocol, "daddr"), `@pools${family}`),
    { masquerade: { flags: "fully-random" } },
  );
}
