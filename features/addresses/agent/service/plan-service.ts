/**
 * Decides where the addresses of one service lead. Pure.
 *
 * A container reaches only the instances that its network reaches, and a node all of them. The metadata of an instance
 * does not apply to networks that are apart from it. A public address leads only to the very networks that ask for it.
 */
import type { Ip } from "../../../../base/addr/index.ts";
import type { BalancedServiceItem } from "../../../../control/index.ts";
import type { NetworkTargets, ServiceAddress } from "../../../../overlay/index.ts";
import { isPublished, type NetworkReach } from "../../../../registry/index.ts";
import { ownZoneFirst, type ZonedTarget } from "./own-zone.ts";

export type PlacedTarget = ZonedTarget & { readonly further?: readonly Ip[] };

export interface PlannedService {
  readonly own: ServiceAddress;
  /** The instances behind its public addresses. */
  readonly published: Pick<ServiceAddress, "isSticky" | "targets">;
}

/** @param all the healthy instances, sorted by key */
export function planService(
  item: BalancedServiceItem,
  all: readonly PlacedTarget[],
  reach: NetworkReach,
  zone: string,
): PlannedService {
  const networkOf = ({ addresses }: PlacedTarget) => reach.networkOf(addresses[0]);
  /** Returns the test whether a setting applies to a target, for a client in the network `from`. */
  const applies = (setting: "address" | "sticky" | "zone", from?: string) => {
    const addresses = item.askedAt?.[setting];
    if (!addresses) return () => true;
    const networks = [...new Set(addresses.map((ip) => reach.networkOf(ip)))];
    const asking = networks.filter((network) => from === undefined || reach.reaches(from, network));
    return (target: PlacedTarget) => asking.some((network) => !reach.areApart(network, networkOf(target)));
  };
  const choose = (among: readonly PlacedTarget[], from?: string) => {
    const offered = among.filter(applies("address", from));
    const isZoned = item.prefersZone ? applies("zone", from) : () => false;
    const near = new Map(ownZoneFirst(offered.filter(isZoned), zone).map((target) => [target.key, target]));
    return {
      isSticky: item.isSticky && (!item.askedAt?.sticky || offered.some(applies("sticky", from))),
      targets: offered.flatMap((target) => (isZoned(target) ? (near.get(target.key) ?? []) : target)),
    };
  };
  const used = all.flatMap((target) => [
    networkOf(target),
    ...(target.further ?? []).map((ip) => reach.networkOf(ip)),
  ]);
  const byNetwork = (reach.divides(used) ? reach.names : []).flatMap((network): NetworkTargets[] => {
    const reached = all.flatMap((target) => {
      if (reach.reaches(network, networkOf(target))) return target;
      const addresses = reach.furtherFor([network], target.further);
      return addresses.length > 0 ? { ...target, addresses } : [];
    });
    const chosen = choose(reached, network);
    return chosen.targets.length > 0 ? [{ network, ...chosen }] : [];
  });
  const isPublic = isPublished(item.publicAt ?? "all", reach);
  return {
    own: { addresses: item.addresses, ...choose(all), ...(byNetwork.length > 0 && { byNetwork }) },
    published: choose(all.filter(({ addresses }) => isPublic(addresses[0]))),
  };
}
