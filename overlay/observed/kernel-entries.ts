/** Reads the kernel's dumps: entries with link names, which compare with the desired ones, and its families. */
import type { Address, EntryChange, FdbEntry, Link, Neighbour, Route, Rule } from "../../kernel/index.ts";
import type { TableEntry } from "../entry/table-entry.ts";

export interface Dumps {
  readonly links: readonly Link[];
  readonly addresses: readonly Address[];
  readonly routes: readonly Route[];
  readonly neighbours: readonly Neighbour[];
  readonly fdb: readonly FdbEntry[];
  readonly rules?: readonly Rule[];
}

/** Skips proxy neighbours, and entries on links that disappeared between two dumps. */
export function* kernelEntries(dumps: Dumps): Generator<TableEntry> {
  const names = new Map(dumps.links.map((link) => [link.index, link.name]));
  for (const { linkIndex, ip, prefix, scope } of dumps.addresses) {
    const link = names.get(linkIndex);
    if (link !== undefined) yield { kind: "address", link, ip, prefix, scope };
  }
  for (const { linkIndex, ip, mac, permanent, proxy } of dumps.neighbours) {
    const link = names.get(linkIndex);
    if (link === undefined || proxy) continue;
    yield { kind: "neighbour", neighbour: mac ? { link, ip, mac, permanent } : { link, ip, permanent } };
  }
  for (const { linkIndex, mac, destination, permanent } of dumps.fdb) {
    const link = names.get(linkIndex);
    if (link === undefined) continue;
    yield {
      kind: "fdb",
      entry: destination ? { link, mac, destination, permanent } : { link, mac, permanent },
    };
  }
  for (const { linkIndex, ...rest } of dumps.routes) {
    const link = linkIndex === undefined ? undefined : names.get(linkIndex);
    yield { kind: "route", route: link === undefined ? rest : { ...rest, link } };
  }
  for (const rule of dumps.rules ?? []) yield { kind: "rule", rule };
}

const indexed = new WeakMap<readonly Link[], ReadonlyMap<number, Link>>();

/** Once per list of links, because each notification asks. */
export function linksByIndex(links: readonly Link[]): ReadonlyMap<number, Link> {
  return indexed.getOrInsertComputed(links, () => new Map(links.map((link) => [link.index, link])));
}

export function linkIndexOf(change: EntryChange): number | undefined {
  switch (change.kind) {
    case "address":
      return change.address.linkIndex;
    case "route":
      return change.route.linkIndex;
    case "neighbour":
      return change.neighbour.linkIndex;
    case "fdb":
      return change.entry.linkIndex;
    case "rule":
      return undefined;
    default:
      return change satisfies never;
  }
}

/**
 * Distinguishes a kernel without IPv6 (`ipv6.disable=1` at boot) from one on which IPv6 is merely disabled: Linux has
 * IPv6 settings of loopback exactly when it has IPv6.
 */
export function kernelHasIpv6(links: readonly Link[]): boolean {
  const settings = links.find((link) => link.name === "lo")?.settings;
  return settings === undefined || settings["ipv6/disable_ipv6"] !== undefined;
}
