/**
 * Finds the datacenter that answers a prepared query, by Consul's rules: this one if it has instances, then `NearestN`,
 * then `Datacenters`; or `Targets` in order. An unknown datacenter is skipped. An unknown peer or an unreachable
 * datacenter counts as an attempt. Everything is read from memory, so a broken link delays nothing.
 */
import type { QueryEntry, QueryTarget, ServiceInstance } from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import type { Datacenters, LinkedDatacenter } from "./datacenters.ts";
import { selectInstances } from "./run-query.ts";

export interface QueryPlace {
  /** Undefined for this datacenter. */
  readonly link?: LinkedDatacenter | undefined;
  /** The query with the service and tags of the target. */
  readonly query: QueryEntry;
  readonly instances: readonly ServiceInstance[];
  /** Number of targets that were tried. */
  readonly failovers: number;
}

/** Ignores the caller's rights: the choice is the same for all callers, and each sees its part of it. */
export function placeQuery(
  registry: Pick<RegistryReads, "datacenter" | "service" | "connect">,
  query: QueryEntry,
  datacenters: Datacenters | undefined,
): QueryPlace {
  const here = { id: "", query, instances: selectInstances(registry, query), failovers: 0 };
  // One template answers for many services.
  const name = JSON.stringify([query.id, query.service, query.tags, query.connect]);
  if (here.instances.length > 0 && !datacenters?.failback.isFailedOver(name)) return here;
  const read = rememberingReads();
  const others = targetsOf(query, datacenters?.linked() ?? []).flatMap((target) => {
    const { peer, datacenter, service = query.service, tags = query.tags } = target;
    const link = datacenters?.find(peer || datacenter);
    const differs = target.service !== undefined || target.tags !== undefined;
    const isLocal = differs && peer === "" && [registry.datacenter, ""].includes(datacenter);
    if (!link && !isLocal && peer === "") return [];
    const catalog = isLocal ? registry : link?.catalog;
    const there = { ...query, service, tags, near: isLocal ? query.near : "" };
    const instances = catalog ? selectInstances(read(catalog), there) : [];
    return { id: JSON.stringify(target), link, query: there, instances, staleSinceMs: link?.staleSinceMs };
  });
  const places = [here, ...others.map((place, index) => ({ ...place, failovers: index + 1 }))];
  const chosen = datacenters
    ? datacenters.failback.choose(name, places)
    : places.find(({ instances }) => instances.length > 0);
  return chosen ?? { ...here, failovers: others.length };
}

type Catalog = Pick<RegistryReads, "service" | "connect">;

/** Many targets may name the same service with other tags, and listing its instances costs more than selecting among them. */
function rememberingReads(): (catalog: Catalog) => Catalog {
  const known = new Map<Catalog, Map<string, readonly ServiceInstance[]>>();
  return (catalog) => {
    const lists = known.getOrInsert(catalog, new Map());
    const once = (kind: keyof Catalog) => (name: string) =>
      lists.getOrInsertComputed(`${kind} ${name.toLowerCase()}`, () => catalog[kind](name));
    return { service: once("service"), connect: once("connect") };
  };
}

function targetsOf(query: QueryEntry, linked: readonly LinkedDatacenter[]): readonly QueryTarget[] {
  const nearest = linked.slice(0, query.failoverNearestN).map(({ name }) => name);
  const names = new Set([...nearest, ...query.failoverDatacenters.map((name) => name.toLowerCase())]);
  return [...[...names].map((datacenter) => ({ peer: "", datacenter })), ...query.failoverTargets];
}
