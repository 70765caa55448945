/**
 * The nftables table that offers flows to the cache (bpf/flow-cache.c). Its chain `offer` is the last on `forward`, so a packet
 * has passed all filters of Heddle and of the host. The offer is a priority, which Linux resets when a packet leaves a
 * container. The cache removes it again.
 *
 * A second chain drops the segments that bpf/resets.h shows to conntrack alone.
 */
import { segmentLinks } from "../backends/index.ts";
import { hostPrefix, nftFamily } from "../entry/ownership.ts";
import { wireguardPrefix } from "../wireguard/link.ts";

export const fastPathTable = { family: nftFamily, name: "heddle_fast_path" } as const;

/** OFFERED in bpf/flow-cache.c. */
const offered = "7273:0";
/** FOR_CONNTRACK in bpf/resets.h. */
const forConntrack = "7273:1";
/** IPS_HELPER and IPS_SEQ_ADJUST: conntrack must read or change every packet of such a flow, as for FTP. */
const needsConntrack = "0x2040";
const priorities = { afterConntrack: -199, last: 2 ** 31 - 2 } as const;

/** Returns one transaction that creates or replaces the table. */
export function tableScript(): string {
  const table = `${fastPathTable.family} ${fastPathTable.name}`;
  const isCacheable = [
    "ct state established",
    `ct status & ${needsConntrack} == 0`,
    // The host's queues and IPsec policies act on these, and a cached packet would lack them.
    "meta priority none",
    "meta ipsec missing",
  ].join(" ");
  const offer = (container: string, other: string) =>
    [
      `${container} "${hostPrefix}*"`,
      isCacheable,
      `${container} != "${segmentLinks.bridge}*"`,
      `${other} != "${segmentLinks.bridge}*"`,
      `${other} != "${wireguardPrefix}*"`,
      `meta priority set ${offered} accept`,
    ].join(" ");
  // The cache learns nothing from a FIN, and short connections save the other rules.
  const rules = ["tcp flags & fin != 0 accept", offer("iifname", "oifname"), offer("oifname", "iifname")];
  const lines = [
    `add table ${table}`,
    `delete table ${table}`,
    `add table ${table}`,
    `add chain ${table} offer { type filter hook forward priority ${priorities.last}; }`,
    ...rules.map((rule) => `add rule ${table} offer ${rule}`),
    `add chain ${table} resets { type filter hook prerouting priority ${priorities.afterConntrack}; }`,
    // The outer packet of VXLAN has that priority too, and must pass.
    `add rule ${table} resets meta priority ${forConntrack} meta l4proto tcp drop`,
  ];
  return `${lines.join("\n")}\n`;
}
