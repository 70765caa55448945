/**
 * The stages of a move, and the messages between servers, agents and commands (docs/internals/invariants.md#the-move-from-consul).
 *
 *     beside → switching → switched → finished
 *        ↑  ←      ↓        ↓    ↑
 *        └───────── returning ───┘
 *
 * Consul is the authority in `beside`, and Heddle in `switched` and `finished`. In the other two stages, all hosts hold requests.
 * In `beside`, a host is redirected only for the seconds around a hold, and passes its HTTP requests on to Consul.
 */
import * as z from "zod";

export const stageShape = z.enum(["beside", "switching", "switched", "returning", "finished"]);
export type Stage = z.infer<typeof stageShape>;

export function isHeld(stage: Stage): boolean {
  return stage === "switching" || stage === "returning";
}

export const orderPath = "/v1/heddle/consul/order";
/** Marks a response by which a server refuses a write, because Heddle is not the authority. Nothing was written. */
export const refusedHeader = "X-Heddle-Consul-Move";

/** The header `Via` of a response that an agent has passed on from Consul. */
export const via = "1.1 heddle";

/** Returns the name of the session that holds a lock in Consul in place of a session of Heddle. */
export const guardName = (session: string) => `Heddle's guard for ${session}`;

export const orderShape = z.object({
  stage: stageShape,
  round: z.int().describe("Grows with each change. It is 0 before the first import."),
  isRedirected: z.boolean().describe("The node redirects Consul's ports to its agent."),
  holdMs: z.number().describe("Longest time for which the current switch holds requests."),
  wasAborted: z.boolean().describe("The last switch was aborted."),
});
/** The state that the servers ask of one host. */
export type Order = z.infer<typeof orderShape>;

/** True if a host has followed a later order than this one, so that the store must have been restored since. */
export function isAhead(
  host: Pick<Order, "round" | "stage">,
  order: Pick<Order, "round" | "stage">,
): boolean {
  return host.round > order.round || (host.round === order.round && host.stage !== order.stage);
}

const sentences = z.array(z.string());

const lossShape = z.object({ name: z.string().describe("The name for `accept`."), text: z.string() });
export type Loss = z.infer<typeof lossShape>;

export function loss(name: string, text: string): Loss {
  return { name: name.replaceAll(" ", "-"), text };
}

/** Returns a function that adds a loss to the list. */
export function addingTo(losses: Loss[]): (name: string, text: string) => void {
  return (name, text) => losses.push(loss(name, text));
}

export const findingsShape = z.object({
  obstacles: sentences.describe("Each prevents the switch, and names its fix."),
  losses: z
    .array(lossShape)
    .describe("Things that do not move. The switch needs all their names in `accept`."),
});
export type Findings = z.infer<typeof findingsShape>;

export const differenceShape = z.object({
  kind: z.string(),
  create: sentences,
  change: sentences,
  delete: sentences,
  same: z.int(),
});
/** The names of the entries of one kind that a copy writes. */
export type Difference = z.infer<typeof differenceShape>;

export function noDifference(kind: string): Difference {
  return { kind, create: [], change: [], delete: [], same: 0 };
}

/** Counts an entry, and returns true if it must be written. */
export function note(difference: Difference, id: string, exists: boolean, isEqual: boolean): boolean {
  if (exists && isEqual) difference.same++;
  else difference[exists ? "change" : "create"].push(id);
  return !(exists && isEqual);
}

export const questionKind = "consul-move";
export const plainKey = /^[\w-]+(?:[./][\w-]+)*$/;

const portsShape = z.array(z.object({ protocol: z.enum(["dns", "http", "https"]), port: z.int() })).max(64);
/** For each question of a comparison, whether it has got an answer. */
const answersShape = z.record(z.string(), z.boolean());

/** A question carries no order, because any node may ask. It only makes the agent read its order at once. */
export const questionShape = z.object({
  kind: z.literal(questionKind),
  /** Release 0.10.0 requires this field, and only its servers set it. */
  isSurvey: z.boolean(),
  wants: z.enum(["survey", "comparison", "next"]).optional(),
  /** The ports at which to ask the next host. */
  ports: portsShape.optional(),
  /** A key of Heddle's copy for the comparison, with its index in Consul. */
  key: z.object({ name: z.string().regex(plainKey), index: z.number() }).optional(),
});
export type Question = Omit<z.infer<typeof questionShape>, "kind" | "isSurvey">;

const unitShape = z.object({ name: z.string(), dependants: sentences, files: sentences });
/** Consul's systemd unit, the units that would stop with it, and the files by which the finish replaces it. */
export type ConsulUnit = z.infer<typeof unitShape>;

/** Strict, so that the report of release 0.10.0 does not pass for one. */
export const hostReportShape = z.strictObject({
  stage: stageShape,
  round: z.int(),
  /** Absent once the host has carried out the order of that round. */
  pending: z.string().optional(),
  comparison: findingsShape.extend({ answers: answersShape }).optional(),
  /** `direct` has the ports at which Consul itself has answered. */
  ofNext: z.object({ node: z.string(), answers: answersShape, direct: z.array(z.int()) }).optional(),
  survey: findingsShape
    .extend({
      isConsulUp: z.boolean(),
      /** Consul still works for the host's agent. */
      hasLeader: z.boolean(),
      unit: unitShape.optional(),
      ports: portsShape,
      /** The host's DNS may read every service and node. */
      resolvesAll: z.boolean().optional(),
      differences: z.array(differenceShape),
    })
    .optional(),
});
export type HostReport = z.infer<typeof hostReportShape>;

export const outcomeShape = findingsShape.extend({
  stage: stageShape,
  differences: z.array(
    differenceShape.extend({ counts: z.object({ create: z.int(), change: z.int(), delete: z.int() }) }),
  ),
  notes: sentences.describe("Consequences that need no consent; for a finish, its changes on the hosts."),
  heldMs: z.number().optional().describe("Time for which a switch held requests; in a dry run, an estimate."),
});
/** The result of a command. Its differences name only the first entries. */
export type Outcome = z.infer<typeof outcomeShape>;
