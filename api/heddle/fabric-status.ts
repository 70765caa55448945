/** The status of the whole fabric: the response of `/v1/heddle/status/fabric`. `sinceMs` and `…AtMs` are Unix times. */

import * as z from "zod";
import type { ProblemCode, ShownProblem } from "../../base/problems/index.ts";
import { models } from "./shapes.ts";
import { problemKinds } from "./status-row.ts";

export const fabricStatusPath = "/v1/heddle/status/fabric";

const sinceMs = z.number().exactOptional().describe("Start of this state; absent if it was not observed.");

export const problemCode = z
  .string()
  .describe(
    "One of docs/reference/problems.md. Later releases may add codes.",
  ) as z.ZodType as z.ZodType<ProblemCode>;

const problem = z.strictObject({
  code: problemCode,
  kind: z.enum(problemKinds),
  subject: z.string().describe("Name of the affected server, member, node, pool, link, service or row."),
  node: z.string().exactOptional().describe("Node on which it was observed, or that it concerns."),
  summary: z.string(),
  fix: z.string(),
  sinceMs,
  output: z.string().exactOptional().describe("Beginning of a check's output, or the error of a backup."),
});

const server = z.strictObject({
  id: z.string(),
  name: z.string(),
  address: z.string().describe("`HOST:PORT` for agents."),
  version: z.string(),
  state: z.enum(["present", "missing", "unobserved"]),
  sinceMs,
});

const store = z.strictObject({
  engine: z.string().describe("`sqlite`, `etcd`, `consul` or `memory`; empty if no server responded."),
  state: z.enum(["ok", "degraded", "lost", "unobserved"]),
  members: z
    .array(
      z.strictObject({
        address: z.string(),
        state: z.enum(["answering", "leaderless", "silent", "unobserved"]),
        sinceMs,
      }),
    )
    .describe("As the responding server sees them; empty for an embedded store."),
  advice: z.string().exactOptional().describe("Names the members whose version of etcd should be replaced."),
});

const node = z.strictObject({
  name: z.string(),
  address: z.string(),
  version: z.string().describe("Empty if the node's record lacks it, until the node joins again."),
  state: z
    .enum(["ok", "degraded", "down", "away", "maintenance", "unobserved"])
    .describe("An ephemeral node that is down is `away`."),
  sinceMs,
});

const failingPath = z.strictObject({
  from: z.string(),
  to: z.string(),
  backend: z.string(),
  family: z.number().describe("4 or 6."),
  cause: z.enum(["silent", "size"]),
  sizeBytes: z.number().exactOptional(),
  sinceMs,
});

const pool = z.strictObject({
  network: z.string(),
  pool: z.string(),
  size: z.string().describe("Number of addresses that containers can get, in decimal."),
  used: z.string(),
  free: z.string(),
  blocks: z.string(),
  blocksClaimed: z.int(),
  state: z.enum(["ok", "full"]).describe("`full`: a node needs a block, and none is left."),
});

const bgpSession = z.strictObject({
  node: z.string(),
  peer: z.string(),
  address: z.string(),
  state: z.string().describe("BIRD's name of the state, or its last error."),
  sinceMs,
});

const link = z.strictObject({
  name: z.string(),
  state: z.enum(["connected", "stale", "unreachable", "refused"]),
  services: z.int(),
  roundTripMs: z.number().exactOptional(),
  sinceMs,
});

const certificate = z.strictObject({
  kind: z.enum(["authority", "link", "node"]),
  subject: z.string(),
  expiresAtMs: z.number(),
  state: z.enum(["ok", "expiring"]),
});

const backup = z.strictObject({
  server: z.string(),
  state: z
    .enum(["ok", "failed", "overdue", "unwatched"])
    .describe("`unwatched`: no further backup is expected."),
  goodAtMs: z.number().exactOptional().describe("Time of the last backup that was completely written."),
  file: z.string().exactOptional().describe("Path of that backup on the server's host."),
  everyMs: z.number().exactOptional().describe("Interval of its regular backups."),
});

const check = z.strictObject({
  node: z.string(),
  id: z.string(),
  name: z.string(),
  service: z.string().exactOptional(),
  status: z.enum(["warning", "critical"]),
  output: z.string().describe("Its beginning."),
  sinceMs,
});

const maintenance = z.strictObject({
  node: z.string(),
  service: z.string().exactOptional().describe("Absent if the whole node is in maintenance."),
  reason: z.string(),
  sinceMs,
});

const unobserved = z.strictObject({
  subject: z.string().describe("The facts that are missing or outdated."),
  reason: z.string(),
  nodes: z.array(z.string()).exactOptional().describe("The first of the nodes that it concerns."),
});

export const fabricStatusShape = z
  .strictObject({
    state: z
      .enum(["ok", "degraded", "unknown"])
      .describe("`degraded`: there is a problem. `unknown`: the server's release has no such status."),
    observedAtMs: z.number(),
    observedBy: z.string().describe("The responding server, or the node if its agent reaches none."),
    datacenter: z.string(),
    problems: z.array(problem).describe("Causes first. At most `problemsPerKindMax` of each kind."),
    problemCounts: z
      .partialRecord(z.enum(problemKinds), z.int())
      .describe("Number of problems by kind, including those that are not listed."),
    servers: z.array(server).describe("All servers that ever ran and were not forgotten."),
    store,
    nodes: z.array(node),
    paths: z
      .strictObject({
        probed: z.int(),
        unprobed: z.int(),
        failingCount: z.int(),
        failing: z.array(failingPath),
      })
      .describe("Each direction counts as one path. The list has at most `listedMax` entries."),
    pools: z.array(pool),
    bgp: z.strictObject({ sessions: z.int(), established: z.int(), failing: z.array(bgpSession) }),
    links: z.array(link),
    certificates: z.array(certificate).describe("Those of nodes are listed only near their end."),
    backups: z
      .array(backup)
      .exactOptional()
      .describe("The servers on whose hosts complete backups were made."),
    checks: z.strictObject({
      total: z.int(),
      failingCount: z.int().describe("Without checks in maintenance and those of nodes that are down."),
      hidden: z.int().describe("Number of failing checks that the token may not read."),
      failing: z.array(check),
    }),
    maintenance: z.array(maintenance).describe("Planned, and therefore no problem."),
    unobserved: z.array(unobserved),
  })
  .register(models, { id: "FabricStatus" });

export type FabricStatus = z.infer<typeof fabricStatusShape>;
/** The place of a problem in the status of the fabric. */
export type ProblemPlace = Omit<z.infer<typeof problem>, "code" | "summary" | "fix">;
export type FabricProblem = ShownProblem & ProblemPlace;
export type ProblemKind = FabricProblem["kind"];
