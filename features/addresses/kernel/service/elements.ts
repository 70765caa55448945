/**
 * The elements of one service in the balancing table, in the syntax of nft(8). A service costs one element per port, one
 * per slot and one per instance, and no chain. No other service has the same keys, so a change of one service is a
 * change of its elements.
 */
import { type Family, familyOf, type Ip } from "../../../../base/addr/index.ts";
import { everyPort, type ServiceAddress, type ServiceTarget } from "../../../../overlay/index.ts";
import { hashedSlots, weightedSlots } from "./slots.ts";

/** They exist only while the node has a public address. */
export const publicMapNames = ["public4", "public6", "outside4", "outside6"] as const;
/** They exist only while networks divide a service. */
export const networkMapNames = ["networks4", "networks6"] as const;
export const mapNames = [
  "services4",
  "services6",
  "instances4",
  "instances6",
  "whole4",
  "whole6",
  "hosts4",
  "hosts6",
  "own4",
  "own6",
  ...publicMapNames,
  ...networkMapNames,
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

/** A service has one group of slots per distinct choice of its networks; group N starts at N times this number. */
export const groupSlots = 0x1_0000;

/** @param clients the networks that the rules tell apart, numbered from 1 in this order */
export function serviceElements(
  service: ServiceAddress,
  clients: readonly { readonly name: string }[] = [],
): ServiceElements {
  const { addresses, byNetwork = [], outside } = service;
  const maps: Partial<Record<MapName, Map<string, string>>> = {};
  const chains = new Set<string>();
  const put = (name: MapName, key: string, value = "") => {
    maps[name] = (maps[name] ?? new Map()).set(key, value);
  };
  const balance = (
    to: Ip,
    { targets, isSticky }: Pick<ServiceAddress, "targets" | "isSticky">,
    { first, prefix }: { readonly first: number; readonly prefix: string },
    map: "services" | "outside" | "networks",
    keyEnd = "",
  ) => {
    const family = familyOf(to);
    for (const [port, reached] of reachedByPort(targets, family)) {
      const slots = isSticky ? hashedSlots(reached) : weightedSlots(reached);
      const chain = prefix + (isSticky ? stickyChain : `random_${slots.length}`);
      if (chain !== stickyChain) chains.add(chain);
      for (const { ip } of reached) put(`own${family}`, `${to} . ${ip} . ${ip}`);
      if (port === everyPort) {
        // Such a service lies in one network, and has no public address.
        if (map !== "services") continue;
        put(`whole${family}`, to, `goto ${chain}`);
        for (const [slot, { ip }] of slots.entries()) put(`hosts${family}`, `${to} . ${slotText(slot)}`, ip);
        continue;
      }
      put(`${map}${family}`, `${to} . ${port}${keyEnd}`, `goto ${chain}`);
      for (const [slot, target] of slots.entries())
        put(
          `instances${family}`,
          `${to} . ${port} . ${slotText(first + slot)}`,
          `${target.ip} . ${target.port}`,
        );
    }
  };
  const groups = [
    ...Map.groupBy(byNetwork, ({ isSticky, targets }) => JSON.stringify([isSticky, targets])).values(),
  ];
  for (const to of addresses) {
    balance(to, service, { first: 0, prefix: "" }, "services");
    for (const [i, group] of groups.entries())
      for (const choice of group) {
        const client = clients.findIndex(({ name }) => name === choice.network) + 1;
        const slots = { first: (i + 1) * groupSlots, prefix: `group${i + 1}_` };
        if (client > 0) balance(to, choice, slots, "networks", ` . ${slotText(client)}`);
      }
    if (outside) put(`public${familyOf(to)}`, to);
    if (outside?.kind === "local")
      balance(to, { ...service, targets: outside.targets }, localSlots, "outside");
    else for (const port of outside?.ports ?? []) put(`services${familyOf(to)}`, `${to} . ${port}`, "accept");
  }
  return { maps, chains };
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
export function slotText(slot: number): string {
  return slot === 0 ? "none" : `${(slot >>> 16).toString(16)}:${(slot & 0xffff).toString(16)}`;
}
