/** `/v1/heddle/wait`: the barrier. The response comes when all living nodes have applied all earlier changes. */
import * as z from "zod";
import { json } from "../http/route.ts";
import { type Operation, operation } from "./operation.ts";
import { duration, flag } from "./parameters.ts";
import { models } from "./shapes.ts";

const timeoutDefaultMs = 30_000;
/** As for blocking queries, for which agents keep a forwarded request open. */
const timeoutMaxMs = 600_000;

export const barrierPath = "/v1/heddle/wait";

/** Returns the time for which a request with this `timeout` waits at most. */
export function barrierTimeoutMs(askedMs = timeoutDefaultMs): number {
  return Math.min(askedMs, timeoutMaxMs);
}

const result = z
  .strictObject({
    complete: z.boolean().describe("Every living node has applied all earlier changes."),
    waitedMs: z.number(),
    applied: z.int().describe("Number of nodes that have confirmed this; 0 after a timeout."),
    lagging: z
      .array(z.strictObject({ node: z.string(), waitsFor: z.string() }))
      .describe("Nodes that were not done when the time was over."),
    down: z.array(z.string()).describe("Nodes that were left out, because their agents are down."),
    tooOld: z.array(z.string()).describe("Always empty: every node that a server admits can answer."),
    serversWaitFor: z.string().exactOptional().describe("Present if the servers were not done in time."),
  })
  .register(models, { id: "WaitResult" });

export type BarrierResult = z.infer<typeof result>;

export interface BarrierRequest {
  readonly timeoutMs: number;
  /** Nodes that are down count as lagging. */
  readonly includesDown: boolean;
  readonly signal?: AbortSignal | undefined;
  /** Each tenant has a share of the limit, and waits only for its own machines and those of the operator. */
  readonly tenant?: string | undefined;
}

/** Present on servers. */
export interface BarrierBackend {
  /** @throws CONTROL_LIMIT, CONTROL_UNAVAILABLE */
  wait(request: BarrierRequest): Promise<BarrierResult>;
}

export function waitOperation(backend: BarrierBackend): Operation {
  return operation({
    id: "wait",
    needs: "tenant:read",
    isLasting: true,
    method: "GET",
    path: barrierPath,
    summary: "Waits until every living node has all earlier changes in its kernel and DNS.",
    query: z.strictObject({
      timeout: duration.describe("Maximum time to wait. Default: 30s; maximum: 10m."),
      all: flag.describe("Also wait for nodes that are down."),
    }),
    answers: { 200: { description: "The result, also after a timeout.", schema: result } },
    handle: async (call, { query: { timeout, all = false } }) => {
      const timeoutMs = barrierTimeoutMs(timeout);
      const { tenant } = call.rights();
      const found = await backend.wait({ timeoutMs, includesDown: all, signal: call.request.signal, tenant });
      return json(call, tenant === undefined ? found : withoutReasons(found));
    },
  });
}

/** The reasons name containers, services and policies of any tenant. */
function withoutReasons({ lagging, serversWaitFor, ...rest }: BarrierResult): BarrierResult {
  const waitsFor = "earlier changes";
  return {
    ...rest,
    lagging: lagging.map(({ node }) => ({ node, waitsFor })),
    ...(serversWaitFor !== undefined && { serversWaitFor: waitsFor }),
  };
}
