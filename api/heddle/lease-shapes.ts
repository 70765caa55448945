/** The leases of a node with their holders. */
import * as z from "zod";
import { familyOf } from "../../base/addr/index.ts";
import type { AddressLease } from "../../ipam/index.ts";
import { models } from "./shapes.ts";

export const containerShape = z
  .strictObject({
    id: z.string().describe("The id in its runtime."),
    name: z.string().describe("The name in its runtime, `NAMESPACE/POD` in Kubernetes, else the short id."),
    runtime: z.enum(["docker", "podman", "cni", "peer"]),
  })
  .register(models, { id: "Container" });

export const leaseShape = z
  .strictObject({
    network: z.string(),
    ip: z.string(),
    pool: z.string(),
    owner: z.strictObject({ containerId: z.string(), ifname: z.string() }),
    epoch: z.int(),
    allocatedAtMs: z.int(),
    isStatic: z.boolean(),
    holder: z
      .enum(["container", "node", "gateway"])
      .describe(
        "`node`: the source of the host's own packets. `gateway`: on the bridge of another CNI plugin.",
      ),
    container: containerShape.exactOptional().describe("Absent until Docker has started the container."),
  })
  .register(models, { id: "Lease" });

export type Container = Readonly<z.infer<typeof containerShape>>;

export interface NamedLease extends AddressLease {
  readonly holder: "container" | "node" | "gateway";
  readonly container?: Container;
}

/** Groups the leases of containers: one entry per container and network, sorted by name. */
export function attachedContainers(leases: readonly NamedLease[]) {
  const groups = Map.groupBy(
    leases.filter(({ holder }) => holder === "container"),
    ({ network, container, ip }) => `${container?.name ?? "~"} ${container?.id ?? ip} ${network}`,
  );
  return [...groups]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([, own]) => {
      const [first] = own;
      if (!first) return [];
      const { network, container, allocatedAtMs: sinceMs } = first;
      const addresses: string[] = own.map(({ ip }) => ip).sort((a, b) => familyOf(a) - familyOf(b));
      return [{ network, addresses, ...(container && { container }), sinceMs }];
    });
}
