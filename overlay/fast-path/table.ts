/**
 * The nftables table that offers flows to the cache (bpf/flow-cache.c). Its chain is the last on `forward`, so a packet
 * has passed all filters of Heddle and of the host. The offer is a priority, which Linux resets when a packet leaves a
 * container. The cache removes it again.
 */
import { segmentLinks } from "../backends/index.ts";
import { hostPrefix, nftFamily } from "../entry/index.ts";
import { wireguardPrefix } from "../wireguard/link.ts";

export const fastPathTable = { family: nftFamily, name: "heddle_fast_path" } as const;

/** OFFERED in bpf/flow-cache.c. */
const offered = "7273:0";
/** IPS_HELPER and IPS_SEQ_ADJUST: conntrack must read or change every packet of such a flow, as for FTP. */
const needsConntrack = "0x2040";
const lastPriority = 2 ** 31 - 2;

/** Returns one transaction that creates or replaces the table. */
export function tableScript(): string {
  const table = `${fastPathTable.family} ${fastPathTable.name}`;
  const slowLinks = [segmentLinks.bridge, wireguardPrefix].flatMap((prefix) => [
    `iifname "${prefix}*" accept`,
    `oifname "${prefix}*" accept`,
  ]);
  const rules = [
    "ct state != established accept",
    `ct status & ${needsConntrack} != 0 accept`,
    // The host's queues and IPsec policies act on these, and a cached packet would lack them.
    "meta priority != none accept",
    "meta ipsec exists accept",
    ...slowLinks,
    `iifname "${hostPrefix}*" meta priority set ${offered} accept`,
    `oifname "${hostPrefix}*" meta priority set ${offered}`,
  ];
  const lines = [
    `add table ${table}`,
    `delete table ${table}`,
    `add table ${table}`,
    `add chain ${table} offer { type filter hook forward priority ${lastPriority}; }`,
    ...rules.map((rule) => `add rule ${table} offer ${rule}`),
  ];
  return `${lines.join("\n")}\n`;
}
