/**
 * `?near=NODE`, `_agent` or `_ip`: sorts a list by proximity. `_agent` is the node whose agent received the request;
 * an agent adds it when forwarding. `_ip` is the node that has the client's address or runs the instance with that
 * address.
 */

import { nearestFirst, sourceNode } from "../../registry/index.ts";
import type { ContentReads } from "../access/guarded-reads.ts";
import type { ReadContext } from "../blocking/blocking.ts";
import { originOf } from "../http/origin.ts";
import type { Call } from "../http/route.ts";

/** Returns the items sorted by proximity, if the query asks for it. */
export function sortedNear<T>(
  context: ReadContext,
  reads: ContentReads,
  call: Call,
  items: readonly T[],
  nodeOf: (item: T) => string,
): readonly T[] {
  const near = call.query.get("near");
  if (near === "") return items;
  const node = sourceNode(reads, near, originOf(call, context.node));
  return node === undefined ? items : nearestFirst(reads, node, items, nodeOf);
}
