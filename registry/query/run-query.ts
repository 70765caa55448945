/**
 * Executes a prepared query. Selects the usable instances of its service with the required tags and metadata, and
 * sorts them by proximity or randomly.
 */
import { tagFilter } from "../catalog/tag-filter.ts";
import { nearestFirst, type QueryOrigin, sourceNode } from "../coordinate/proximity.ts";
import type { CheckEntry, QueryEntry, ServiceInstance } from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import type { Topic } from "../wait/topic.ts";

/** Topic that covers the instances of the query. */
export function queryTopic({
  service,
  connect,
}: QueryEntry): Extract<Topic, { kind: "service" | "connect" }> {
  return { kind: connect ? "connect" : "service", name: service };
}

/** Sorted by node and id. */
export function selectInstances(
  registry: Pick<RegistryReads, "service" | "connect">,
  query: QueryEntry,
): ServiceInstance[] {
  const { service, connect } = query;
  const hasTags = tagFilter(
    query.tags.filter((tag) => !isNot(tag)),
    query.tags.filter(isNot).map((tag) => tag.slice(1)),
  );
  const ignored = new Set(query.ignoreCheckIds);
  const nodeMeta = Object.entries(query.nodeMeta);
  const serviceMeta = Object.entries(query.serviceMeta);
  const isUsable = ({ id, status }: CheckEntry) =>
    status === "passing" || (!query.onlyPassing && status === "warning") || ignored.has(id);
  return (connect ? registry.connect(service) : registry.service(service)).filter(
    (instance) =>
      instance.checks.every(isUsable) &&
      hasTags(instance.service) &&
      holds(instance.node.meta, nodeMeta) &&
      holds(instance.service.meta, serviceMeta),
  );
}

/** `near` overrides the query's own value. */
export function runQuery(
  registry: Pick<RegistryReads, "service" | "connect" | "node" | "atAddress" | "coordinatesOfNode">,
  query: QueryEntry,
  options: { readonly near: string; readonly source: QueryOrigin; readonly random: () => number },
): readonly ServiceInstance[] {
  const found = shuffled(selectInstances(registry, query), options.random);
  const near = sourceNode(registry, options.near || query.near, options.source);
  return near === undefined ? found : nearestFirst(registry, near, found, ({ node }) => node.name);
}

function isNot(tag: string): boolean {
  return tag.startsWith("!");
}

function holds(meta: Readonly<Record<string, string>>, required: readonly [string, string][]): boolean {
  return required.every(([key, value]) => Object.hasOwn(meta, key) && meta[key] === value);
}

/** Fisher–Yates shuffle. */
function shuffled<T>(items: T[], random: () => number): T[] {
  for (let last = items.length - 1; last > 0; last--) {
    const other = Math.floor(random() * (last + 1));
    [items[last], items[other]] = [items[other] as T, items[last] as T];
  }
  return items;
}
