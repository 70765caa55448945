/**
 * The view of a name in prepared queries: the query that answers for the name, and the instances that it finds. Any
 * query may start to answer for the name, so all are watched. The view has no order: its reader sorts, by the included
 * coordinates when the query asks for proximity.
 */
import {
  type Coordinate,
  type Datacenters,
  placeQuery,
  type QueryEntry,
  queryTopic,
  type RegistryReads,
  type Topic,
  topicKey,
} from "../../../registry/index.ts";
import { federationTopics } from "../../federation/federation-context.ts";
import type { QueryViewItem } from "../../view-items.ts";
import { type Items, serviceItems } from "./service-items.ts";

/** Returns the content of a view, and the topics of the registry and of links that can change it. */
export type ViewReader = () => {
  readonly topics: readonly Topic[];
  readonly federationTopics?: readonly string[];
  readonly items: Items;
  /** Returns true if the change of this topic has left the content as it is. */
  readonly ignores?: (topic: string) => boolean;
};

export function queryReader(registry: RegistryReads, name: string, datacenters?: Datacenters): ViewReader {
  const coordinateOf = (node: string): Coordinate | undefined =>
    registry.coordinatesOfNode(node)[0]?.coordinate;
  const far = serviceItems();
  const near = serviceItems(coordinateOf);
  return () => {
    const resolved = registry.resolveQuery(name);
    if (!resolved) return { topics: [{ kind: "queries" }], items: new Map() };
    const { query, link, instances, failovers } = placeQuery(registry, resolved, datacenters);
    const services = [resolved, ...resolved.failoverTargets].map(({ service = resolved.service }) =>
      queryTopic({ ...resolved, service }),
    );
    const topics: Topic[] = [{ kind: "queries" }, ...services];
    if (query.near !== "") topics.push({ kind: "coordinates" });
    const item: QueryViewItem = {
      ...itemOf(registry, query, coordinateOf),
      ...(registry.query(resolved.id)?.service !== resolved.service && { askedService: resolved.service }),
      ...(link && { datacenter: link.name, staleSinceMs: link.staleSinceMs }),
    };
    const items = new Map([["query", JSON.stringify(item)], ...(query.near === "" ? far : near)(instances)]);
    if (failovers === 0 && instances.length > 0) return { topics, items };
    const remote = (datacenters?.linked() ?? []).flatMap((each) =>
      services.map((topic) => federationTopics.of(each.name, topicKey(topic))),
    );
    return { topics, federationTopics: [federationTopics.list, federationTopics.failover, ...remote], items };
  };
}

function itemOf(
  registry: RegistryReads,
  { service, dnsTtlMs, near }: QueryEntry,
  coordinateOf: (node: string) => Coordinate | undefined,
): QueryViewItem {
  const node = near.startsWith("_") ? undefined : registry.node(near)?.name;
  const origin = node === undefined ? undefined : coordinateOf(node);
  return {
    service,
    ttlSeconds: Math.floor(dnsTtlMs / 1000),
    near: node ?? near,
    ...(origin && { origin }),
  };
}
