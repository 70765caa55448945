/**
 * The elements of one service in the balancing table, in the syntax of nft(8). A service costs one element per port, one
 * per slot and one per instance, and no chain. No other service has the same keys, so a change of one service is a
 * change of its elements.
 */
import { type Family, familyOf, type Ip } from "../../base/addr/index.ts";
import type { ServiceAddress, ServiceTarget } from "./service-address.ts";
import { hashedSlots, weightedSlots } from "./slots.ts";

export const mapNames = ["services4", "services6", "instances4", "instances6", "own4", "own6"] as const;
export type MapName = (typeof mapNames)[number];

export interface ServiceElements {
  /** Key → value; the value is empty in a set. */
  readonly maps: Readonly<Record<MapName, ReadonlyMap<string, string>>>;
  /** Numbers of slots among which a random one is drawn. */
  readonly sizes: ReadonlySet<number>;
}

export function serviceElements({ addresses, isSticky, targets }: ServiceAddress): ServiceElements {
  const maps = {
    services4: new Map<string, string>(),
    services6: new Map<string, string>(),
    instances4: new Map<string, string>(),
    instances6: new Map<string, string>(),
    own4: new Map<string, string>(),
    own6: new Map<string, string>(),
  };
  const sizes = new Set<number>();
  for (const to of addresses) {
    const family = familyOf(to);
    for (const [port, reached] of reachedByPort(targets, family)) {
      const slots = isSticky ? hashedSlots(reached) : weightedSlots(reached);
      if (!isSticky) sizes.add(slots.length);
      const chain = isSticky ? stickyChain : randomChain(slots.length);
      maps[`services${family}`].set(`${to} . ${port}`, `goto ${chain}`);
      for (const [slot, target] of slots.entries())
        maps[`instances${family}`].set(
          `${to} . ${port} . ${slotText(slot)}`,
          `${target.ip} . ${target.port}`,
        );
      for (const { ip } of reached) maps[`own${family}`].set(`${to} . ${ip} . ${ip}`, "");
    }
  }
  return { maps, sizes };
}

/** A service that does not exist. */
export const noElements = serviceElements({ addresses: [], isSticky: false, targets: [] });

export const stickyChain = "sticky";

export function randomChain(size: number): string {
  return `random_${size}`;
}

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
function slotText(slot: number): string {
  return slot === 0 ? "none" : `0:${slot.toString(16)}`;
}
