/**
 * The questions by which a process collects flows from the nodes.
 *
 * 1. `flows`: every node reports the flows that it had the last word on. That is the node that refused, or else the
 *    destination's. So a connection is reported once, and never as allowed by a node whose peer refused it.
 * 2. `flow-ends`: only the node of the other end knows its names, its labels and the dialled address, so that node adds them.
 *    A node reports labels only on request: the stable ones, and those that the question names.
 *
 * Any node also reports what its audit policies would refuse. Those records are merged later (merge-audits.ts).
 */
import * as z from "zod";
import {
  flowFilterShape,
  flowShape,
  flowsShownMax,
  labelledContainerShape,
  refusalCountShape,
} from "../../../api/index.ts";
import { isIp, parseIp } from "../../../base/addr/index.ts";
import { flowLogLimits } from "./limits.ts";

const ip = z.string().refine(isIp).transform(parseIp);
const port = z.int().min(0).max(65_535);

export const flowsQuestion = z.object({
  kind: z.literal("flows"),
  filter: flowFilterShape,
  limit: z.int().min(0).max(flowsShownMax),
  /** Round 0 starts a follower and gets the recent flows. A repeated round gets the same flows again. */
  follower: z.object({ id: z.string().max(32), round: z.int().min(0) }).exactOptional(),
  /** Release 0.10.0 reports audit records only with this. */
  withAudits: z.literal(true).exactOptional(),
  /** Only the flows of this tenant, so that those of others take no place in the answer. */
  tenant: z.string().max(64).exactOptional(),
  /** Asks for `containers`, with these labels besides the stable ones. */
  labels: z.object({ keys: z.array(z.string()), max: z.int().min(0) }).exactOptional(),
});
export type FlowsQuestion = z.infer<typeof flowsQuestion>;

const reportedFlow = flowShape.extend({
  /** Flows with the same value have one share of a limit. */
  share: z.string(),
  /** The client's port in the latest connection. */
  sourcePort: port,
  /** Time since `atMs`, because the clocks of nodes may differ. */
  ageMs: z.number(),
});
export type ReportedFlow = z.infer<typeof reportedFlow>;

/** The `reason` of an allowed flow that an enforced policy would refuse now. */
export const outdatedReason = "opened before the current policies";

export const flowsAnswer = z.object({
  flows: z.array(reportedFlow),
  omitted: z.int(),
  refusals: z.array(refusalCountShape),
  audits: z.array(refusalCountShape).exactOptional(),
  containers: z.array(labelledContainerShape).exactOptional(),
  /** Repeats that of the question.  */
  tenant: z.string().exactOptional(),
  /** Why flows are missing. */
  gaps: z.array(z.string()),
});
export type FlowsAnswer = z.infer<typeof flowsAnswer>;

const askedEnd = z.object({
  side: z.enum(["from", "to"]),
  protocol: z.string().max(8),
  from: ip,
  sourcePort: port,
  to: ip,
  port,
  ageMs: z.number(),
});
export type AskedEnd = z.infer<typeof askedEnd>;

export const endsQuestion = z.object({
  kind: z.literal("flow-ends"),
  ends: z.array(askedEnd).max(flowLogLimits.endsPerQuestionMax),
});

const endFacts = z.object({
  end: flowShape.shape.from,
  via: flowShape.shape.via,
  /** The egress policy that allows the flow. */
  policy: z.string().exactOptional(),
  /** The names by which the client found the destination. */
  names: flowShape.shape.to.shape.names,
  /** The destination's node has refused the flow. */
  isRefused: z.literal(true).exactOptional(),
  /** An enforced policy of this end would refuse a new connection. */
  isOutdated: z.literal(true).exactOptional(),
  /** This end is a container that has ended. */
  hasEnded: z.literal(true).exactOptional(),
  /** The destination is a published port, so this node reports the connection itself. */
  isPublished: z.literal(true).exactOptional(),
});
export type EndFacts = z.infer<typeof endFacts>;
export const endsAnswer = z.array(endFacts);
