/** Reads what a server knows of each node of the fabric, for the status of the fabric and for that of a tenant. */
import type * as z from "zod";
import { nodeStatusShape, statusShare } from "../../daemon/process/index.ts";
import type { NodeReports, ServerWatch } from "../../daemon/server/index.ts";
import { nodeMaintenanceCheck, type RegistryReads, underlayOf } from "../../registry/index.ts";
import type { NodeFacts } from "./nodes.ts";

export interface NodeSources {
  readonly registry: Pick<RegistryReads, "nodes" | "isLive" | "checkOfNode">;
  readonly reports: Pick<NodeReports, "share">;
  readonly watch: Pick<ServerWatch, "overdueNodes">;
}

/** `tenant` is undefined for a node of the operator. */
export function readNodeFacts(
  { registry, reports, watch }: NodeSources,
  hasReports = true,
): (NodeFacts & { readonly tenant: string | undefined })[] {
  const overdue = watch.overdueNodes();
  return registry.nodes().flatMap(({ name, address, fabric }) => {
    if (!fabric) return [];
    const share = reports.share(name, statusShare, nodeStatusShape);
    return {
      name,
      address,
      underlay: underlayOf({ fabric }),
      version: fabric.release?.version ?? "",
      tenant: fabric.tenant,
      isLive: registry.isLive(name),
      isInMaintenance: registry.checkOfNode(name, nodeMaintenanceCheck) !== undefined,
      isOverdue: overdue.has(name),
      isRevoked: fabric.isRevoked === true,
      isEphemeral: fabric.isEphemeral === true,
      status: hasReports && share?.isCurrent ? share.value : undefined,
    };
  });
}

/** Returns one share of the nodes' current reports. */
export function readShares<T>(
  { registry, reports }: Omit<NodeSources, "watch">,
  name: string,
  shape: z.ZodType<T>,
) {
  return registry.nodes().flatMap(({ name: node, fabric }) => {
    const share = fabric && reports.share(node, name, shape);
    return share?.isCurrent ? [{ node, value: share.value }] : [];
  });
}

/** Returns the items of a share that is a list, each with its node. */
export function readItems<T>(sources: Omit<NodeSources, "watch">, name: string, shape: z.ZodType<T[]>) {
  return readShares(sources, name, shape).flatMap(({ node, value }) =>
    value.map((item) => ({ ...item, node })),
  );
}
