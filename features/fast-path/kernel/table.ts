/**
 * The nftables table that offers flows to the cache (bpf/flow-cache.c). Its chain `offer` is the last on `forward`, so a packet
 * has passed all filters of Heddle and of the host. The offer is a priority, which Linux resets when a packet leaves a
 * container. The cache removes it again.
 *
 * A second chain drops the segments that bpf/conntrack.h shows to conntrack alone.
 */
import { baseChain, hostPrefix, regularChain, segmentLinks, type Table } from "../../../overlay/index.ts";
import { declared } from "../declared.ts";

/** OFFERED and OFFERED_UNSETTLED in bpf/flow-cache.c. */
const offered = { settled: "7273:0", unsettled: "7273:2" } as const;
/** FOR_CONNTRACK in bpf/conntrack.h. */
const forConntrack = "7273:1";
/** IPS_HELPER and IPS_SEQ_ADJUST: conntrack must read or change every packet of such a flow, as for FTP. */
const needsConntrack = "0x2040";
const priorities = { afterConntrack: -199, last: 2 ** 31 - 2 } as const;

/**
 * The links between which flows are offered: those of routed containers, unless excepted, and the listed others.
 * By name, because a saved ruleset must load before they exist.
 */
export interface OfferedLinks {
  readonly others: readonly string[];
  readonly exceptedContainers: readonly string[];
}

export function offerTable({ others, exceptedContainers }: OfferedLinks, settledAboveSeconds: number): Table {
  const container = (side: string) => `${side}name "${hostPrefix}*" ${side}name != "${segmentLinks.bridge}*"`;
  const among = (side: string, names: readonly string[], rest: string) =>
    names.length > 0 ? [`${side}name { ${names.map((name) => `"${name}"`).join(", ")} } ${rest}`] : [];
  const ways = [
    // The cache learns nothing from these, and short connections save the other rules.
    "ct state != established accept",
    "tcp flags & fin != 0 accept",
    ...among("iif", exceptedContainers, "accept"),
    ...among("oif", exceptedContainers, "accept"),
    ...among("oif", others, `${container("iif")} goto served`),
    ...among("iif", others, `${container("oif")} goto served`),
    `${container("iif")} ${container("oif")} goto served`,
  ];
  const isCacheable = [
    `ct status & ${needsConntrack} == 0`,
    // The host's queues and IPsec policies act on these, and a cached packet would lack them.
    "meta priority none",
    "meta ipsec missing",
  ].join(" ");
  const offers = [
    `meta l4proto tcp ct expiration <= ${settledAboveSeconds}s ${isCacheable} meta priority set ${offered.unsettled} accept`,
    `${isCacheable} meta priority set ${offered.settled}`,
  ];
  const parts = [
    regularChain("served", offers),
    baseChain({ name: "offer", hook: "forward", priority: priorities.last }, ways),
    baseChain({ name: "shown", hook: "prerouting", priority: priorities.afterConntrack }, [
      // The outer packet of VXLAN has that priority too, and must pass.
      `meta priority ${forConntrack} meta l4proto tcp drop`,
    ]),
  ];
  return { ...declared.tables.offers, parts };
}
