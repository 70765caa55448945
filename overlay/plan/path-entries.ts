/**
 * The kernel entries that carry a packet from this node to an address of the fabric: the route, and behind it the
 * neighbour and the FDB entry of the tunnel. Each is given as desired and as Linux has it. Pure.
 */

import { cidrContains, cidrPrefix, type Ip } from "../../base/addr/index.ts";
import { mainTable } from "../../kernel/index.ts";
import { vxlanDevice } from "../entry/ownership.ts";
import {
  type EntryTable,
  entryKey,
  entryText,
  type RouteEntry,
  type TableEntry,
} from "../entry/table-entry.ts";
import { encryptedTable, wireguardPrefix } from "../wireguard/index.ts";

/** Entries in the syntax of ip(8) and bridge(8). */
export interface PathEntry {
  readonly kind: "route" | "neighbour" | "fdb";
  readonly desired: string;
  /** Absent if Linux has no such entry. */
  readonly kernel?: string;
}

export interface EntryPath {
  /** `none`: no node or container of the fabric has the address. */
  readonly kind: "container" | "direct" | "vxlan" | "wireguard" | "none";
  /** Link that the packet should leave by. */
  readonly link?: string;
  readonly entries: readonly PathEntry[];
}

/** `isEncrypted`: the packet comes from an encrypted network. */
export function pathEntries(ip: Ip, desired: EntryTable, kernel: EntryTable, isEncrypted = false): EntryPath {
  const usual = routeTo(ip, desired, mainTable);
  const route = isEncrypted && usual?.via ? routeTo(ip, desired, encryptedTable) : usual;
  if (!route?.link) return { kind: "none", entries: [] };
  const { link, via } = route;
  const known = (kind: PathEntry["kind"], entry: TableEntry): PathEntry => {
    const found = kernel.get(entryKey(entry));
    return { kind, desired: entryText(entry), ...(found && { kernel: entryText(found) }) };
  };
  const first = known("route", { kind: "route", route });
  if (link.startsWith(wireguardPrefix)) return { kind: "wireguard", link, entries: [first] };
  if (link !== vxlanDevice) return { kind: via ? "direct" : "container", link, entries: [first] };
  const neighbour = desired.get(`neigh ${link} ${via}`);
  const mac = neighbour?.kind === "neighbour" ? neighbour.neighbour.mac : undefined;
  const fdb = mac && desired.get(`fdb ${link} ${mac}`);
  return {
    kind: "vxlan",
    link,
    entries: [
      first,
      ...(neighbour ? [known("neighbour", neighbour)] : []),
      ...(fdb ? [known("fdb", fdb)] : []),
    ],
  };
}

/** The most specific route of the table. */
function routeTo(ip: Ip, desired: EntryTable, table: number): RouteEntry | undefined {
  let best: RouteEntry | undefined;
  for (const entry of desired.values()) {
    if (entry.kind !== "route" || entry.route.table !== table || entry.route.type !== "unicast") continue;
    const { to } = entry.route;
    if (cidrContains(to, ip) && (!best || cidrPrefix(to) > cidrPrefix(best.to))) best = entry.route;
  }
  return best;
}
