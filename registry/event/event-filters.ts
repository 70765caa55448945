/**
 * Decides which nodes receive an event. Pure.
 *
 * Always holds: a node's services count as they were when the event was fired. Otherwise a later registration would deliver an
 * old event, and a deregistration would take one out of the list, so that a watch would handle all others again.
 */

import type { EventRecord, ServiceRecord } from "../model.ts";
import { LinearRegex } from "../regex/linear-regex.ts";

type Filters = Pick<EventRecord, "serviceFilter" | "tagFilter">;

/** Returns the nodes that have a service with a matching name and tag. */
export function nodesWithService(
  { serviceFilter, tagFilter }: Filters,
  services: readonly ServiceRecord[],
): string[] {
  const isName = matcher(serviceFilter);
  const isTag = matcher(tagFilter);
  const matching = services.filter(
    ({ name, tags }) => isName(name) && (tagFilter === "" || tags.some(isTag)),
  );
  return [...new Set(matching.map(({ node }) => node.toLowerCase()))];
}

const nodeMatchers = new WeakMap<EventRecord, (node: string) => boolean>();

/** A server of an earlier release records no nodes, so the service filters of its events match all. */
export function isReceiver(event: EventRecord, node: string): boolean {
  if (event.serviceNodes && !event.serviceNodes.includes(node.toLowerCase())) return false;
  return (
    event.nodeFilter === "" || nodeMatchers.getOrInsertComputed(event, () => matcher(event.nodeFilter))(node)
  );
}

/** Tests each text once, because instances share their names and tags. */
function matcher(pattern: string): (text: string) => boolean {
  if (pattern === "") return () => true;
  const regex = new LinearRegex(pattern);
  const results = new Map<string, boolean>();
  return (text) => results.getOrInsertComputed(text, () => regex.test(text));
}
