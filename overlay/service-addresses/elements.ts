/**
 * The elements of one service in the balancing table, in the syntax of nft(8). A service costs one element per port, one
 * per slot and one per instance, and no chain. No other service has the same keys, so a change of one service is a
 * change of its elements.
 */
import { type Family, familyOf, type Ip } from "../../base/addr/index.ts";
import type { ServiceAddress, ServiceTarget } from "./service-address.ts";
import { hashedSlots, weightedSlots } from "./slots.ts";

/** They exist only while the node has a public address. */
export const publicMapNames = ["public4", "public6", "outside4", "outside6"] as const;
export const mapNames = [
  "services4",
  "services6",
  "instances4",
  "instances6",
  "own4",
  "own6",
  ...publicMapNames,
] as const;
export type MapName = (typeof mapNames)[number];

export interface ServiceElements {
  /** Key → value; the value is empty in a set. Absent maps have no elements. */
  readonly maps: Readonly<Partial<Record<MapName, ReadonlyMap<string, string>>>>;
  /** The chains that draw its slots, except `sticky`, which always exists. */
  readonly chains: ReadonlySet<string>;
}

export const stickyChain = "sticky";
/** The slots for outside clients follow all others, and their chains have this prefix. */
export const localSlots = { first: 0x8000, prefix: "local_" } as const;

export function serviceElements({ addresses, isSticky, targets, outside }: ServiceAddress): ServiceElements {
  const maps: Partial<Record<MapName, Map<string, string>>> = {};
  const chains = new Set<string>();
  const put = (name: MapName, key: string, value = "") => {
    maps[name] = (maps[name] ?? new Map()).set(key, value);
  };
  const balance = (to: Ip, among: readonly ServiceTarget[], isLocal: boolean) => {
    const family = familyOf(to);
    const { first, prefix } = isLocal ? localSlots : { first: 0, prefix: "" };
    for (const [port, reached] of reachedByPort(among, family)) {
      const slots = isSticky ? hashedSlots(reached) : weightedSlots(reached);
      const chain = prefix + (isSticky ? stickyChain : `random_${slots.length}`);
      if (chain !== stickyChain) chains.add(chain);
      put(`${isLocal ? "outside" : "services"}${family}`, `${to} . ${port}`, `goto ${chain}`);
      for (const [slot, target] of slots.entries())
        put(
          `instances${family}`,
          `${to} . ${port} . ${slotText(first + slot)}`,
          `${target.ip} . ${target.port}`,
        );
      for (const { ip } of reached) put(`own${family}`, `${to} . ${ip} . ${ip}`);
    }
  };
  for (const to of addresses) {
    balance(to, targets, false);
    if (outside) put(`public${familyOf(to)}`, to);
    if (outside?.kind === "local") balance(to, outside.targets, true);
    else for (const port of outside?.ports ?? []) put(`services${familyOf(to)}`, `${to} . ${port}`, "accept");
  }
  return { maps, chains };
}

/** A service that does not exist. */
export const noElements = serviceElements({ addresses: [], isSticky: false, targets: [] });

interface Reached {
  readonly key: string;
  readonly weight: number;
  readonly ip: Ip;
  readonly port: number;
}

function reachedByPort(targets: readonly ServiceTarget[], family: Family): ReadonlyMap<number, Reached[]> {
  const byPort = new Map<number, Reached[]>();
  for (const { key, weight, addresses, ports } of targets) {
    const ip = addresses.find((each) => familyOf(each) === family);
    if (ip === undefined) continue;
    for (const [front, port] of ports) {
      const others = byPort.get(front);
      if (others) others.push({ key, weight, ip, port });
      else byPort.set(front, [{ key, weight, ip, port }]);
    }
  }
  return byPort;
}

/** The packet's priority in the syntax of a traffic class, which is how nft writes that type. */
export function slotText(slot: number): string {
  return slot === 0 ? "none" : `0:${slot.toString(16)}`;
}
