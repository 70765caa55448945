/**
 * The state that agents and servers report to each other. Later releases may add fields, and readers ignore them.
 * Nothing in it changes while the state stays the same, because each change is sent and stored.
 */

import * as z from "zod";
import { type ComponentStatus, shownRow } from "../../../api/index.ts";
import { serverPlaceShape } from "../../../control/index.ts";
import { clockReadingShape } from "./clocks.ts";
import { failingRowShape, problemShape } from "./row-watch.ts";

/** Name of the share in a node's report. */
export const statusShare = "status";

const failingPathShape = z.object({
  node: z.string(),
  backend: z.string(),
  family: z.number(),
  cause: z.enum(["silent", "size"]),
  sizeBytes: z.number().exactOptional(),
  /** The node has found the likely cause on its own host. */
  isCauseLocal: z.boolean().exactOptional(),
  sinceMs: z.number(),
  summary: z.string(),
  fix: z.string(),
});

export const nodeStatusShape = z.object({
  rows: z.array(failingRowShape),
  paths: z
    .object({
      probed: z.int(),
      unprobed: z.int(),
      /** Those of the unprobed paths whose other node this node takes for down. */
      toDownNodes: z.int().exactOptional(),
      failingCount: z.int(),
      /** The row `host` explains why paths from and to this node are silent. */
      isHostAtFault: z.boolean().exactOptional(),
      failing: z.array(failingPathShape),
      /** Failing paths to nodes that this node still takes for down. The server learns of their return first. */
      suspended: z.array(failingPathShape).exactOptional(),
    })
    .exactOptional(),
  bgp: z
    .object({
      sessions: z.int(),
      established: z.int(),
      failing: z.array(
        z.object({
          peer: z.string(),
          address: z.string(),
          state: z.string(),
          fix: z.string().exactOptional(),
        }),
      ),
    })
    .exactOptional(),
  /** Networks in which the node needs a block, and none is left. */
  shortages: z.array(z.object({ network: z.string(), pools: z.array(z.string()) })).exactOptional(),
  certificateUntilMs: z.number().exactOptional(),
});

export type NodeStatus = z.infer<typeof nodeStatusShape>;

/** Name of the share with the servers that a node cannot fail over to; absent if there is none. */
export const standbyShare = "standby";

const unreachableShape = z.object({
  address: z.string(),
  reason: z.string(),
  sinceMs: z.number(),
  /** The node's only address family, if the server has no address of it. */
  onlyFamily: z.literal([4, 6]).exactOptional(),
});

export const standbyShape = z.array(unreachableShape);

export type UnreachableServer = z.infer<typeof unreachableShape>;

/** Name of the share with the learned addresses that a node has never reached; absent if there is none. */
export const unreachedShare = "unreachedServers";

/** A schema of its own, because servers cache the shares of a report by schema. */
export const unreachedShape = z.array(unreachableShape);

/** Name of the share with the names that clients ask for and that have lost their last address; absent if there is none. */
export const lostNamesShare = "lostNames";

/** With `network`, the name is that of a container. */
export const lostNamesShape = z.array(
  z.object({ name: z.string(), network: z.string().exactOptional(), sinceMs: z.number() }),
);

export type LostName = z.infer<typeof lostNamesShape>[number];

export const announcedShare = "publicAddresses";
export const publicAddressesRow = "public addresses";

/** The public addresses that a node announces by ARP or NDP, and by BGP. */
export const announcedShape = z.object({
  lan: z.array(z.string()),
  /** Addresses for which another node of its LAN answers. */
  standby: z.array(z.string()),
  bgp: z.array(z.string()),
  /** `reason` completes "node h1 …". In a conflict, another host answers for the address. */
  obstacles: z.array(
    z.object({
      address: z.string(),
      reason: z.string(),
      fix: z.string().optional(),
      isConflict: z.boolean(),
    }),
  ),
});

export type Announced = z.infer<typeof announcedShape>;

const rowShape = z.object({
  state: z.enum(["ok", "degraded"]),
  summary: z.string(),
  problems: z.array(problemShape).exactOptional(),
});

/** Returns a row that the server has reported to this agent. */
export function serversOwnRow(name: string, row: z.infer<typeof rowShape> | undefined): ComponentStatus[] {
  return row ? [{ ...shownRow(name, row.problems ?? []), summary: row.summary }] : [];
}

const directoryShape = z.object({
  /** The advertised address of the sender. */
  self: z.string(),
  /** Its public address, if that differs. */
  publicSelf: z.string().exactOptional(),
  /** All servers that were not forgotten, one entry per public or else advertised address. */
  servers: z.array(serverPlaceShape.extend({ isMissing: z.boolean(), isCrowded: z.boolean() })),
});

export type ServerDirectory = z.infer<typeof directoryShape>;

/** The member of a server's report from which agents learn the servers. */
export const directoryReportShape = z.object({ directory: directoryShape });

/** The report of a server to its agents. */
const serverReportShape = z.object({
  /** The running servers. */
  servers: z.array(z.object({ name: z.string(), version: z.string() })),
  /** The row of that name; absent with an embedded store. */
  redundancy: rowShape.exactOptional(),
  /** The row `public addresses`; absent in a fabric without any. */
  publicAddresses: rowShape.exactOptional(),
  clock: clockReadingShape.exactOptional(),
});

export type ServerReport = z.infer<typeof serverReportShape>;

export const readServerReport = reportReader(serverReportShape);

/** Returns undefined if there is no report, or it has another format. */
export function readReport<T>(shape: z.ZodType<T>, json: string | undefined): T | undefined {
  try {
    return json === undefined ? undefined : shape.safeParse(JSON.parse(json)).data;
  } catch {
    return undefined;
  }
}

/**
 * Returns `readReport` for a text that periodic passes read again and again. It parses each text once, so its callers share
 * the result and must not change it.
 */
export function reportReader<T>(shape: z.ZodType<T>): (json: string | undefined) => T | undefined {
  const textsMax = 32;
  const parsed = new Map<string | undefined, T | undefined>();
  return (json) => {
    if (parsed.size > textsMax) parsed.clear();
    return parsed.getOrInsertComputed(json, () => readReport(shape, json));
  };
}
