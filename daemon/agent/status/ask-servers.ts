/**
 * The status of the fabric on an agent. Its server answers; without a session, whichever server responds first. If none
 * does, the agent describes its own node and marks everything else as not observed.
 */

import {
  type ApiRequest,
  type ApiResponse,
  type FabricProblem,
  type FabricStatus,
  type RightsSource,
  secretOfRequest,
  withReadableSentences,
} from "../../../api/index.ts";
import { type Clock, waitAtMost } from "../../../base/clock/index.ts";
import { faultOf, isFabricError } from "../../../base/errors/index.ts";
import { shown, traitsOf } from "../../../base/problems/index.ts";
import {
  type AgentTrust,
  type ControlClient,
  type ForwardedResponse,
  forwardWithoutSession,
} from "../../../control/index.ts";
import { allRights } from "../../../registry/index.ts";
import { headersOf } from "../../process/http/forwarding.ts";
import { fabricProblem, rowProblem } from "../../process/index.ts";
import { fabricStatusLimits } from "../../process/limits.ts";
import type { PartsView } from "../../process/part.ts";
import { failingRows } from "../../process/status/row-watch.ts";
import { withProblems } from "../../process/status/verdict.ts";

const tokenNeeded =
  "that needs a token; run this as root on a server, or set HEDDLE_TOKEN, for example from /etc/heddle/admin.token of the first server";

export interface AskingNode {
  readonly client: Pick<ControlClient, "node" | "state" | "http" | "allowanceMs">;
  readonly servers: readonly string[];
  readonly trust: AgentTrust | undefined;
  readonly datacenter: string;
  readonly ownToken: string;
  readonly rightsOf: RightsSource;
  readonly clock: Clock;
  readonly parts: Pick<PartsView<unknown>, "status">;
}

/**
 * A server that responds also checks the token, which the agent may not know. Root needs none for the node's own view.
 * @throws REGISTRY_PERMISSION_DENIED, API_NO_SERVER for a token that the agent cannot check alone
 */
export async function askForFabricStatus(node: AskingNode, request: ApiRequest): Promise<ApiResponse> {
  const response = await firstResponse(node, request);
  const lacksToken =
    response?.status === 403 && secretOfRequest(request) === "" && (await node.rightsOf("")) === allRights;
  if (response && !lacksToken) {
    if (response.status !== 200 || !lacksSession(node)) return response;
    const status = JSON.parse(Buffer.from(response.body).toString()) as FabricStatus;
    // Without the store no node can join, and the server names that cause.
    if (status.store.state === "lost") return response;
    return { ...response, body: JSON.stringify(withProblems(status, [noSession(node)])) };
  }
  const rights = await node.rightsOf(secretOfRequest(request));
  rights.assert("operator", "", "read");
  const status = response
    ? await ownView(node, [], tokenNeeded)
    : await ownView(node, [noServer(node)], "no server responds");
  const headers = { "Content-Type": "application/json" };
  return withReadableSentences({ status: 200, headers, body: JSON.stringify(status) }, rights);
}

async function firstResponse(node: AskingNode, received: ApiRequest): Promise<ForwardedResponse | undefined> {
  const { client, servers, trust, clock, ownToken } = node;
  const timeoutMs = fabricStatusLimits.serverWaitMs;
  const { method, target, body } = received;
  const request = { method, target, body, headers: headersOf(received, ownToken) };
  const own = await client.http.whole(request, { timeoutMs }).catch(() => undefined);
  if (own) return own;
  const waitMs = timeoutMs + client.allowanceMs;
  const asked = servers.map((server) =>
    forwardWithoutSession(server, trust, { ...request, node: client.node.name }, waitMs),
  );
  return waitAtMost(clock, waitMs, Promise.any(asked)).catch(() => undefined);
}

function noServer(node: AskingNode): FabricProblem {
  const { error } = node.client.state;
  // A server that responds and refuses the node has told the cause.
  if (error && !isFabricError(error, "CONTROL_UNAVAILABLE") && !isFabricError(error, "CONTROL_TIMEOUT"))
    return noSession(node);
  const { name } = node.client.node;
  const { servers } = node;
  return fabricProblem({
    code: "not-connected",
    facts: { kind: "noServer", name, servers },
    kind: "server",
    subject: servers.join(", "),
    node: name,
    ...disconnectedSince(node),
  });
}

function noSession(node: AskingNode): FabricProblem {
  const { name } = node.client.node;
  const why = faultOf(node.client.state.error ?? "still joining");
  const problem = shown({ code: "not-connected", facts: { kind: "refused", ...why } });
  const row = { name: "server", ...problem, ...disconnectedSince(node) };
  return { ...rowProblem(row, `node ${name}`, name), kind: "node", subject: name };
}

/** A healthy node replaces its session at times, for example with each new WireGuard key. */
function lacksSession({ client: { state, allowanceMs }, clock }: AskingNode): boolean {
  if (state.connected) return false;
  return (
    !state.welcome || clock.monotonicMs() - state.sinceMs > fabricStatusLimits.reconnectGraceMs + allowanceMs
  );
}

function disconnectedSince({ client: { state }, clock }: AskingNode): { readonly sinceMs?: number } {
  return state.connected ? {} : { sinceMs: Math.round(clock.wallMs() - clock.monotonicMs() + state.sinceMs) };
}

async function ownView(
  { client, datacenter, clock, parts }: AskingNode,
  causes: readonly FabricProblem[],
  reason: string,
): Promise<FabricStatus> {
  const { name } = client.node;
  const problems = (await parts.status("report"))
    .filter((row) => row.name !== "server" || causes.length === 0)
    .flatMap(failingRows)
    .map((row) => rowProblem(row, `node ${name}`, name));
  const unknown: FabricStatus = {
    state: "unknown",
    observedAtMs: clock.wallMs(),
    observedBy: name,
    datacenter,
    problems: [],
    problemCounts: {},
    servers: [],
    store: { engine: "", state: "unobserved", members: [] },
    nodes: [],
    paths: { probed: 0, unprobed: 0, failingCount: 0, failing: [] },
    pools: [],
    bgp: { sessions: 0, established: 0, failing: [] },
    links: [],
    certificates: [],
    checks: { total: 0, failingCount: 0, hidden: 0, failing: [] },
    maintenance: [],
    unobserved: [{ subject: `everything except node ${name}`, reason }],
  };
  const all = [...causes, ...problems];
  const isExplained = ({ code }: FabricProblem) =>
    all.some((other) => traitsOf(code).explainedBy?.includes(other.code));
  return withProblems(
    unknown,
    all.filter((problem) => !isExplained(problem)),
  );
}
