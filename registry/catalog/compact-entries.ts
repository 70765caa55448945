/** Entries that share the parts which a large catalog repeats: most instances differ only in their id and address. */
import { interned } from "../../base/memory/index.ts";
import type { CheckEntry, NodeEntry, ServiceEntry } from "../model.ts";

export function compactNode(node: NodeEntry): NodeEntry {
  const { meta, taggedAddresses, fabric } = node;
  return {
    ...node,
    meta: interned(meta),
    taggedAddresses: interned(taggedAddresses),
    ...(fabric?.release && { fabric: { ...fabric, release: interned(fabric.release) } }),
  };
}

export function compactService(service: ServiceEntry): ServiceEntry {
  return {
    ...service,
    node: interned(service.node),
    tags: interned(service.tags),
    meta: interned(service.meta),
    weights: interned(service.weights),
    taggedAddresses: interned(service.taggedAddresses),
  };
}

export function compactCheck(check: CheckEntry): CheckEntry {
  return { ...check, node: interned(check.node), serviceTags: interned(check.serviceTags) };
}
