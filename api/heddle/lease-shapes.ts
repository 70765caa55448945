/** Schemas of a container and of the lease of an address. */
import * as z from "zod";
import type { AddressLease } from "../../ipam/index.ts";
import { models } from "./shapes.ts";

export const containerShape = z
  .strictObject({
    id: z.string().describe("The id in its runtime."),
    name: z.string().describe("The name in its runtime, `NAMESPACE/POD` in Kubernetes, else the short id."),
    runtime: z.enum(["docker", "podman", "cni"]),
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
    holder: z.enum(["container", "node"]).describe("`node`: the source address of the host's own packets."),
    container: containerShape.exactOptional().describe("Absent until Docker has started the container."),
  })
  .register(models, { id: "Lease" });

export type Container = Readonly<z.infer<typeof containerShape>>;

export interface NamedLease extends AddressLease {
  readonly holder: "container" | "node";
  readonly container?: Container;
}
