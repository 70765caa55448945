/**
 * Metadata of a node in Consul's API. Consul's agents add two keys of their own, which tools read and select by, and Heddle adds a chosen zone. They are
 * not stored, so they cannot become outdated or count against the limits.
 */
import type { NodeRecord } from "../../../registry/index.ts";
import { consulVersion } from "../operator/members.ts";

export function consulNodeMeta({ meta, fabric }: Pick<NodeRecord, "meta" | "fabric">): NodeRecord["meta"] {
  if (!fabric) return meta;
  const zone = fabric.zone && fabric.zone !== "default" && { "heddle-zone": fabric.zone };
  return { "consul-network-segment": "", "consul-version": consulVersion, ...zone, ...meta };
}
