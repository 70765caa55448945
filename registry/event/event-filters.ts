/**
 * Decides which nodes receive an event.
 *
 * Always holds: a node's services count as they were when the event was fired. Otherwise a later registration would deliver an
 * old event, and a deregistration would take one out of the list, so that a watch would handle all others again.
 */

import { setImmediate } from "node:timers/promises";
import type { EventRecord, ServiceRecord } from "../model.ts";
import { LinearRegex } from "../regex/linear-regex.ts";
import { regexSliceWork } from "../regex/pattern-steps.ts";

type Filters = Pick<EventRecord, "serviceFilter" | "tagFilter">;

/** Returns the nodes that have a service with a matching name and tag. @throws REGISTRY_INVALID for a tag that is too long to match */
export async function nodesWithService(
  { serviceFilter, tagFilter }: Filters,
  services: readonly ServiceRecord[],
): Promise<string[]> {
  const names = await matching(serviceFilter, new Set(services.map(({ name }) => name)));
  let found = services.filter(({ name }) => names.has(name));
  if (tagFilter !== "") {
    const wanted = await matching(tagFilter, new Set(found.flatMap(({ tags }) => tags)));
    found = found.filter(({ tags }) => tags.some((tag) => wanted.has(tag)));
  }
  return [...new Set(found.map(({ node }) => node.toLowerCase()))];
}

/** Lets other requests run between slices of the work. */
async function matching(pattern: string, texts: ReadonlySet<string>): Promise<ReadonlySet<string>> {
  if (pattern === "") return texts;
  const regex = new LinearRegex(pattern);
  const found = new Set<string>();
  let work = 0;
  for (const text of texts) {
    work += regex.workOf(text);
    if (work > regexSliceWork) work = await setImmediate(regex.workOf(text));
    if (regex.test(text)) found.add(text);
  }
  return found;
}

const nodeMatchers = new WeakMap<EventRecord, (node: string) => boolean>();

/** A server of an earlier release records no nodes, so the service filters of its events match all. */
export function isReceiver(event: EventRecord, node: string): boolean {
  if (event.serviceNodes && !event.serviceNodes.includes(node.toLowerCase())) return false;
  return (
    event.nodeFilter === "" || nodeMatchers.getOrInsertComputed(event, () => matcher(event.nodeFilter))(node)
  );
}

/** Tests each name once, because every list of events asks again. */
function matcher(pattern: string): (text: string) => boolean {
  const regex = new LinearRegex(pattern);
  const results = new Map<string, boolean>();
  return (text) => results.getOrInsertComputed(text, () => regex.test(text));
}
