/**
 * Executes a prepared query. Selects the usable instances of its service with the required tags and metadata, and
 * sorts them by proximity or randomly.
 */
import { nearestFirst, type QueryOrigin, sourceNode } from "../coordinate/proximity.ts";
import type { QueryEntry, ServiceInstance } from "../model.ts";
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
  const without = query.tags.filter(isNot);
  const within = query.tags.filter((tag) => !isNot(tag));
  return (connect ? registry.connect(service) : registry.service(service)).filter((instance) => {
    const tags = instance.service.tags.map((tag) => tag.toLowerCase());
    const counted = instance.checks.filter(({ id }) => !query.ignoreCheckIds.includes(id));
    return (
      counted.every(({ status }) => status === "passing" || (!query.onlyPassing && status === "warning")) &&
      within.every((tag) => tags.includes(tag.toLowerCase())) &&
      !without.some((tag) => tags.includes(tag.slice(1).toLowerCase())) &&
      holds(instance.node.meta, query.nodeMeta) &&
      holds(instance.service.meta, query.serviceMeta)
    );
  });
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

function holds(meta: Readonly<Record<string, string>>, required: Readonly<Record<string, string>>): boolean {
  return Object.entries(required).every(([key, value]) => Object.hasOwn(meta, key) && meta[key] === value);
}

/** Fisher–Yates shuffle. */
function shuffled<T>(items: T[], random: () => number): T[] {
  for (let last = items.length - 1; last > 0; last--) {
    const other = Math.floor(random() * (last + 1));
    [items[last], items[other]] = [items[other] as T, items[last] as T];
  }
  return items;
}
