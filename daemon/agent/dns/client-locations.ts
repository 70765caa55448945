/**
 * The location of the clients in a subnet: the node that has their addresses, if it is a single one, and the zone of
 * these nodes, if they share one. The table is rebuilt when the fabric's view changes. A lookup costs two binary
 * searches and a scan of the overlapping prefixes, in the worst case of all prefixes of the fabric.
 */
import {
  addressCount,
  type Cidr,
  cidrFamily,
  cidrFirst,
  hostCidr,
  type Ip,
  ipToBigInt,
} from "../../../base/addr/index.ts";
import { partitionPoint } from "../../../base/search/index.ts";
import type { AddressHost, ClientLocation } from "../../../dns/index.ts";
import type { FabricView } from "../dataplane/fabric-view.ts";

interface PrefixEntry {
  readonly first: bigint;
  readonly last: bigint;
  readonly node: string;
  readonly zone: string;
  /** Absent for an address of the machine. */
  readonly network: string | undefined;
  /** The highest `last` from the start of the table to this entry, because prefixes may be nested. */
  reach: bigint;
}

export class ClientLocations {
  readonly #view: () => FabricView;
  #made:
    | { readonly of: FabricView; readonly tables: Readonly<Record<4 | 6, readonly PrefixEntry[]>> }
    | undefined;

  constructor(view: () => FabricView) {
    this.#view = view;
  }

  whereIs(subnet: Cidr): ClientLocation | undefined {
    let node: string | undefined;
    let zone: string | undefined;
    let nodes = 0;
    let zones = 0;
    for (const entry of this.#overlapping(subnet)) {
      if (nodes > 1 && zones > 1) break;
      if (entry.node !== node) [node, nodes] = [entry.node, nodes + 1];
      if (entry.zone !== zone) [zone, zones] = [entry.zone, zones + 1];
    }
    if (zones !== 1 || zone === undefined) return undefined;
    return nodes === 1 && node !== undefined ? { node, zone } : { zone };
  }

  /** Returns the node of the narrowest prefix. Undefined also for an address that several machines have. */
  hostOf(ip: Ip): AddressHost | undefined {
    const size = ({ first, last }: PrefixEntry) => last - first;
    const [best, next] = [...this.#overlapping(hostCidr(ip))].sort((a, b) => Number(size(a) - size(b)));
    if (!best || (next && size(next) === size(best) && next.node !== best.node)) return undefined;
    return { node: best.node, zone: best.zone, network: best.network };
  }

  *#overlapping(subnet: Cidr): Iterable<PrefixEntry> {
    const view = this.#view();
    if (this.#made?.of !== view)
      this.#made = { of: view, tables: { 4: tableOf(view, 4), 6: tableOf(view, 6) } };
    const table = this.#made.tables[cidrFamily(subnet)];
    const { first, last } = rangeOf(subnet);
    for (let at = partitionPoint(table, ({ first }) => first <= last) - 1; at >= 0; at--) {
      const entry = table[at];
      if (!entry || entry.reach < first) return;
      if (entry.last >= first) yield entry;
    }
  }
}

function tableOf({ nodes, prefixes }: FabricView, family: 4 | 6): PrefixEntry[] {
  const table: PrefixEntry[] = [];
  for (const { name, fabric } of nodes.values()) {
    if (!fabric) continue;
    const own = fabric.underlay.map((ip) => ({ cidr: hostCidr(ip), network: undefined }));
    for (const { cidr, network } of [...own, ...(prefixes.get(name) ?? [])])
      if (cidrFamily(cidr) === family)
        table.push({ ...rangeOf(cidr), node: name, zone: fabric.zone, network, reach: 0n });
  }
  table.sort((a, b) => (a.first < b.first ? -1 : a.first > b.first ? 1 : 0));
  let reach = -1n;
  for (const entry of table) entry.reach = reach = entry.last > reach ? entry.last : reach;
  return table;
}

function rangeOf(cidr: Cidr): { readonly first: bigint; readonly last: bigint } {
  const first = ipToBigInt(cidrFirst(cidr));
  return { first, last: first + addressCount(cidr) - 1n };
}
