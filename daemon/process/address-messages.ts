/** The messages in which a node tells servers about its addresses. Released names and fields stay, and readers accept others. */
import * as z from "zod";

const container = z.object({
  id: z.string(),
  name: z.string(),
  runtime: z.enum(["docker", "podman", "cni", "peer"]),
});

/** The node's share of its report: the number of addresses in use and in quarantine, by pool. */
export const poolCounts = z.record(z.string(), z.tuple([z.int().min(0), z.int().min(0)], z.unknown()));

export const addressQuestion = z.object({ kind: z.literal("address"), ip: z.string() });

export const addressAnswer = z.object({
  kind: z.enum(["container", "node", "gateway", "quarantined", "free"]),
  container: container.exactOptional(),
  sinceMs: z.number().exactOptional(),
});

export const usesQuestion = z.object({ kind: z.literal("uses"), addresses: z.array(z.string()) });

/** By address. `named`: its container has a name in the catalog, or is about to get one. `free`: no container has it. */
export const usesAnswer = z.record(z.string(), z.enum(["named", "nameless", "free"]).catch("nameless"));

export const containersQuestion = z.object({
  kind: z.literal("containers"),
  network: z.string().exactOptional(),
});

/** Has the answer of `containersQuestion`. */
export const selectedQuestion = containersQuestion.extend({
  kind: z.literal("selected"),
  policy: z.string(),
});

export const containersAnswer = z.object({
  containers: z.array(
    z.object({
      network: z.string(),
      addresses: z.array(z.string()),
      container: container.exactOptional(),
      sinceMs: z.number(),
    }),
  ),
  /** Number of containers that did not fit into the answer. */
  omitted: z.int(),
});

export type AddressUse = z.infer<typeof usesAnswer>[string];
export type AddressAnswer = z.infer<typeof addressAnswer>;
export type ContainersAnswer = z.infer<typeof containersAnswer>;
