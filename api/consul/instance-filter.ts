/** The filter by node metadata of catalog and health queries. Its cost for a node is at most that of the node's own metadata. */
import type { NodeRecord } from "../../registry/index.ts";
import { badRequest, type Query } from "../http/query.ts";
import { consulNodeMeta } from "./json/node-meta.ts";

/** Returns the distinct pairs of the repeatable parameter `node-meta=key:value`. */
export function nodeMetaOf(query: Query): readonly (readonly [string, string])[] {
  return [...new Set(query.all("node-meta"))].map((pair) => {
    const colon = pair.indexOf(":");
    if (colon < 1) throw badRequest(`Invalid node-meta ${JSON.stringify(pair)}: expected key:value`);
    return [pair.slice(0, colon), pair.slice(colon + 1)];
  });
}

export function matchesMeta(
  node: Pick<NodeRecord, "meta" | "fabric">,
  required: readonly (readonly [string, string])[],
): boolean {
  if (required.length === 0) return true;
  const meta = consulNodeMeta(node);
  return required.every(([key, value]) => meta[key] === value);
}
