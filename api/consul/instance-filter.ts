/** Filters of catalog and health queries: tags (all required, case-insensitive) and node metadata. */
import type { NodeRecord } from "../../registry/index.ts";
import { badRequest, type Query } from "../http/query.ts";
import { consulNodeMeta } from "./json/node-meta.ts";

/** Returns the pairs of the repeatable parameter `node-meta=key:value`. */
export function nodeMetaOf(query: Query): readonly (readonly [string, string])[] {
  return query.all("node-meta").map((pair) => {
    const colon = pair.indexOf(":");
    if (colon < 1) throw badRequest(`Invalid node-meta ${JSON.stringify(pair)}: expected key:value`);
    return [pair.slice(0, colon), pair.slice(colon + 1)];
  });
}

export function matchesMeta(
  node: Pick<NodeRecord, "meta" | "fabric">,
  required: readonly (readonly [string, string])[],
): boolean {
  return required.every(([key, value]) => consulNodeMeta(node)[key] === value);
}

export function hasTags(service: { readonly tags: readonly string[] }, required: readonly string[]): boolean {
  if (required.length === 0) return true;
  const tags = service.tags.map((tag) => tag.toLowerCase());
  return required.every((tag) => tags.includes(tag.toLowerCase()));
}
