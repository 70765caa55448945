/**
 * What this node does for each public address. Pure. The health of its instances comes from its own registrations, so a
 * failover needs no server.
 */
import { familyOf, type Ip } from "../../../../base/addr/index.ts";
import type { BalancedServiceItem } from "../../../../control/index.ts";
import type { ServiceTarget } from "../../../../overlay/index.ts";
import {
  type AgentState,
  asksForPublicAddress,
  healthyInstance,
  isPublished,
  mainAddressOf,
  type NetworkReach,
  type PublicAt,
  serviceOfOwner,
} from "../../../../registry/index.ts";
import type { Offer, Offers } from "./offers.ts";

/** The public addresses of one owner. */
export type PublicEntry = { readonly addresses: readonly Ip[] } & (
  | { readonly kind: "service"; readonly service: string; readonly local: readonly ServiceTarget[] }
  | ({ readonly kind: "offer" } & Offer)
);

export interface PlanFacts {
  readonly owners: ReadonlyMap<Ip, string>;
  readonly registrations: Pick<AgentState, "services" | "checks">;
  readonly offers: Offers;
  readonly underlay: readonly Ip[];
  readonly reach: NetworkReach;
  /** Returns the last known item of a service in the view `service-addresses`. */
  readonly itemOf: (service: string) => BalancedServiceItem | undefined;
}

/** Returns the entries by owner. Every node has one per service of the catalog, because its containers are clients. */
export function planEntries(facts: PlanFacts): ReadonlyMap<string, PublicEntry> {
  const { owners, offers } = facts;
  const byOwner = Map.groupBy(owners.keys(), (ip) => owners.get(ip) ?? "");
  const targets = localTargets(
    new Set([...byOwner.keys()].flatMap((owner) => serviceOfOwner(owner) ?? [])),
    facts,
  );
  const entries = new Map<string, PublicEntry>();
  for (const [owner, addresses] of byOwner) {
    const service = serviceOfOwner(owner);
    const offer = offers.get(owner);
    if (service !== undefined)
      entries.set(owner, { kind: "service", addresses, service, local: targets.get(service) ?? [] });
    else if (offer) entries.set(owner, { kind: "offer", addresses, ...offer });
  }
  return entries;
}

/** Returns the addresses at which outside clients reach an instance through this node. */
export function servedAddresses(entry: PublicEntry): readonly Ip[] {
  if (entry.kind === "offer") return entry.obstacle === undefined ? entry.addresses : [];
  const families = entry.local.flatMap(({ addresses }) => addresses.map(familyOf));
  return entry.addresses.filter((ip) => families.includes(familyOf(ip)));
}

function localTargets(names: ReadonlySet<string>, { registrations, underlay, reach, itemOf }: PlanFacts) {
  const targets = new Map([...names].map((name) => [name, [] as ServiceTarget[]]));
  const [address] = underlay;
  if (names.size === 0 || address === undefined) return targets;
  const checks = Map.groupBy(
    registrations.checks().map(({ record }) => record),
    ({ serviceId }) => serviceId,
  );
  const byName = Map.groupBy(registrations.services(), ({ name }) => name.toLowerCase());
  for (const [name, list] of targets) {
    const instances = (byName.get(name) ?? []).map((service) => ({
      node: { address, fabric: { underlay } },
      service,
      checks: [...(checks.get("") ?? []), ...(checks.get(service.id) ?? [])],
    }));
    const asking = instances.filter(({ service }) => asksForPublicAddress(service)).map(mainAddressOf);
    const isPublic = isPublished(askersOf(itemOf(name), asking), reach);
    for (const instance of instances.flatMap((each) => healthyInstance(each) ?? [])) {
      const { node, id, ...target } = instance;
      // The key of the view `service-addresses`, so that a sticky service chooses alike on all nodes.
      const key = ["instance", name, node, id].map(encodeURIComponent).join("/");
      if (isPublic(target.addresses[0])) list.push({ key, ...target });
    }
  }
  return targets;
}

/** The servers' "all" speaks only of the instances that they know, so it does not cover one that has just started here. */
function askersOf(item: BalancedServiceItem | undefined, local: readonly Ip[]): PublicAt {
  if (!item || item.publicAt === "all") return local;
  // An old cached view does not say which instances ask.
  if (!item.publicAt) return local.length > 0 ? local : "all";
  return [...item.publicAt, ...local];
}
