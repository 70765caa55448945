/**
 * Ends the node lease in the kernel, so that it also ends while no agent runs (docs/internals/invariants.md#node-leases).
 *
 * The elements of one set time out with the lease. Without them, no packet leaves the node with an address of a pool as its
 * source. The set is part of the node's own tables.
 *
 * Cost: one lookup per forwarded packet.
 */
import type { TimedElement } from "../../kernel/index.ts";
import { wireguardPeersLink } from "../entry/ownership.ts";
import { refuse } from "./refusals.ts";
import {
  branch,
  counter,
  drop,
  field,
  isTranslated,
  link,
  match,
  type NftObject,
  pass,
  place,
  protocols,
  rule,
  tunnelLinks,
} from "./syntax.ts";

export interface FenceInput {
  /** The rest of the node lease. Absent: the node has no fence. */
  readonly leaseLeftMs?: number | undefined;
}

export const leaseSet = "node_lease";
const fencedChain = "fenced";
/** Any key would do, but every packet must have one of the values. */
const etherTypes = { ip: 0x0800, ip6: 0x86dd, arp: 0x0806 };
const protocol = { meta: { key: "protocol" } };
const isLeased = match("==", protocol, `@${leaseSet}`);
const isNotLeased = match("!=", protocol, `@${leaseSet}`);
const toTunnel = link("oifname", "==", tunnelLinks);

/** Returns the elements that renew the set. */
export function leaseElements(leftMs: number): TimedElement[] {
  const timeoutMs = Math.floor(leftMs);
  return Object.values(etherTypes).map((type) => ({ key: Uint8Array.of(type >> 8, type & 0xff), timeoutMs }));
}

/** Returns the set and the first rule of the chain on `forward`. Published ports and masqueraded connections pass. */
export function fenceForwardRules(name: string, { leaseLeftMs }: FenceInput): NftObject[] {
  if (leaseLeftMs === undefined) return [];
  const inDirection = (direction: string) => match("==", { ct: { key: "direction" } }, direction);
  return [
    timedSet(place, leaseLeftMs),
    ...branch(name, [isNotLeased], fencedChain, (target) => [
      // Before Linux 6.17, a lookup during a renewal can miss both the old and the new element.
      rule(target, isLeased, pass),
      rule(target, toTunnel, ...refuse("lease-ended")),
      rule(target, link("oifname", "==", wireguardPeersLink), ...refuse("lease-ended")),
      rule(target, link("oifname", "!=", "@outer_links"), pass),
      rule(target, link("iifname", "==", "@outer_links"), pass),
      rule(target, isTranslated, inDirection("reply"), pass),
      ...protocols.flatMap(([family, ip]) => [
        rule(
          target,
          inDirection("original"),
          match("==", field(ip, "saddr"), `@masquerade${family}`),
          match("!=", field(ip, "daddr"), `@pools${family}`),
          pass,
        ),
        rule(target, match("==", field(ip, "saddr"), `@pools${family}`), ...refuse("lease-ended")),
      ]),
    ]),
  ];
}

/** In a tunnel, the host's own packets have an address of the lease too. */
export function fenceOutputRules(name: string, { leaseLeftMs }: FenceInput): NftObject[] {
  return leaseLeftMs === undefined
    ? []
    : [rule(name, toTunnel, isNotLeased, { jump: { target: fencedChain } })];
}

/** Returns the set of the table `bridge heddle`, and the rules for frames that enter a tunnel. Other protocols have no address of a pool. */
export function frameFence(at: NftObject, leaseLeftMs: number) {
  return {
    set: timedSet(at, leaseLeftMs),
    rules: [
      [isLeased, pass],
      ...Object.keys(etherTypes).map((type) => [match("==", protocol, type), isNotLeased, counter, drop]),
    ],
  };
}

/** Has its elements from the start, so that a new table refuses nothing. */
function timedSet(at: NftObject, leftMs: number): NftObject {
  const timeout = Math.floor(leftMs / 1000);
  const elem = Object.keys(etherTypes).map((val) => ({ elem: { val, timeout } }));
  return {
    set: { ...at, name: leaseSet, type: "ether_type", flags: ["timeout"], ...(timeout > 0 && { elem }) },
  };
}
