/**
 * `?near=NODE`, `_agent` or `_ip`: sorts a list by proximity. `_agent` is the node whose agent received the request;
 * an agent adds it when forwarding. `_ip` is the node that has the client's address or runs the instance with that
 * address.
 */
import { nearestFirst, type QueryOrigin, sourceNode } from "../../registry/index.ts";
import type { ContentReads } from "../access/guarded-reads.ts";
import type { ReadContext } from "../blocking/blocking.ts";
import type { Call } from "../http/route.ts";

/** Address of a client behind a forwarding agent, as Consul reads it. */
export const clientAddressHeader = "x-forwarded-for";

export function sourceOf({ node: ownNode }: ReadContext, { request }: Call): QueryOrigin {
  const { node = ownNode, remote } = request;
  const forwarded = request.headers[clientAddressHeader];
  const first = String(forwarded ?? "")
    .split(",")[0]
    ?.trim();
  const ip = first || remote?.replace(/^::ffff:/, "");
  return { node, ...(ip && { ip }) };
}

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
  const node = sourceNode(reads, near, sourceOf(context, call));
  return node === undefined ? items : nearestFirst(reads, node, items, nodeOf);
}
