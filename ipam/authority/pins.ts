/**
 * Pins: addresses that stay with one owner when the node lease ends under which it has them. A later claim of their block
 * reserves them, and a static claim gives them only to that owner.
 *
 * A pin only keeps other owners away. The owner uses the address under a lease like any other, so no address is used twice.
 */
import type { Ip } from "../../base/addr/index.ts";
import { type Change, putRecord, type Store } from "../../store/index.ts";
import { type NetworkRecord, poolOf } from "../plan/network.ts";
import { readTogether } from "../plan/plan-reader.ts";
import { blockOfIp } from "../plan/pool-layout.ts";
import { ipamKeys } from "../plan/records.ts";

/** The pins in one block: address → `containerId` of its owner. */
export type BlockPins = Readonly<Record<string, string>>;

/** Its owner keeps it, so that its removal needs no other record. */
export interface Pin {
  readonly ip: Ip;
  readonly key: string;
}

/** @throws IPAM_ADDRESS_OUTSIDE */
export function pinOf(network: NetworkRecord, ip: Ip): Pin {
  return { ip, key: ipamKeys.pins(network.name, blockOfIp(poolOf(network, ip), ip)) };
}

/** Returns the part of a transaction that sets or removes the pins of these owners. */
export async function changePins(
  store: Store,
  change: "set" | "remove",
  owners: readonly { readonly id: string; readonly pins: readonly Pin[] }[],
): Promise<Required<Change>> {
  const all = owners.flatMap(({ id, pins }) => pins.map((pin) => ({ ...pin, id })));
  const byBlock = Map.groupBy(all, ({ key }) => key);
  const snapshot = await readTogether(store, [...byBlock.keys()]);
  return {
    compare: [...byBlock.keys()].map((key) => snapshot.unchanged(key)),
    writes: [...byBlock].map(([key, changed]) => {
      const pins = new Map(Object.entries(snapshot.get<BlockPins>(key) ?? {}));
      for (const { ip, id } of changed) {
        if (change === "set") pins.set(ip, id);
        else if (pins.get(ip) === id) pins.delete(ip);
      }
      return pins.size === 0 ? { op: "delete", key } : putRecord(key, Object.fromEntries(pins));
    }),
  };
}
