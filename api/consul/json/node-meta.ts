/**
 * Metadata of a node in Consul's API. Consul's agents add two keys of their own, which tools read and select by. They are
 * not stored, so they cannot become outdated or count against the limits.
 */
import type { NodeRecord } from "../../../registry/index.ts";
import { consulVersion } from "../operator/members.ts";

export function consulNodeMeta({ meta, fabric }: Pick<NodeRecord, "meta" | "fabric">): NodeRecord["meta"] {
  return fabric ? { "consul-network-segment": "", "consul-version": consulVersion, ...meta } : meta;
}
