/**
 * The status of alias checks. For an alias on this node, the agent's own checks apply immediately. For an alias of
 * another node, one blocking query per node follows that node's checks at a server, whatever the number of aliases.
 * While no server can be reached, an alias keeps its status. While the servers refuse the agent's token, it is critical.
 *
 * A check of the node counts for all its services, because its failure makes all of them unavailable. The worst status
 * applies.
 */
import { text } from "node:stream/consumers";
import { type ApiHandler, isByteStream } from "../../../api/index.ts";
import { type Clock, pause, type Timer } from "../../../base/clock/index.ts";
import { detach, guarded, isDefect, reportDefect } from "../../../base/defects/index.ts";
import type { AliasSource } from "../../../health/index.ts";
import { type AgentDelta, type AgentState, type CheckStatus, worstStatus } from "../../../registry/index.ts";

export interface AliasOptions {
  readonly node: string;
  readonly state: AgentState;
  readonly clock: Clock;
  /** The API of this process or of a server. */
  readonly ask: ApiHandler;
}

/** Maximum number of other nodes that are followed; an alias of any further node is critical. */
export const aliasNodesMax = 64;
const waitText = "60s";
const retryMs = 5000;
/** Aliases on this node may follow each other in a circle. After this many updates of one service's aliases, further ones wait. */
const roundsMax = 4;
const nextRoundsMs = 1000;

interface SeenCheck {
  readonly id: string;
  readonly name: string;
  readonly status: CheckStatus;
  readonly output: string;
  /** Empty for a check of the node. */
  readonly serviceId: string;
}

interface Seen {
  /** By service. */
  readonly checks: Pick<ReadonlyMap<string, readonly SeenCheck[]>, "get">;
  /** Undefined if the node is not in the catalog, or the agent's token may not read it. */
  readonly serviceIds: Pick<ReadonlySet<string>, "has"> | undefined;
}

function seenOf(checks: readonly SeenCheck[], serviceIds: readonly string[] | undefined): Seen {
  return {
    checks: Map.groupBy(checks, ({ serviceId }) => serviceId),
    serviceIds: serviceIds && new Set(serviceIds),
  };
}

interface Follower {
  /** Includes the alias's own id, because it must not follow itself. */
  update(seen: Seen): void;
}

interface RemoteNode {
  readonly followers: Set<Follower>;
  readonly stop: AbortController;
  seen: Seen | undefined;
}

export function aliasSource({ node: ownNode, state, clock, ask }: AliasOptions): AliasSource {
  const remotes = new Map<string, RemoteNode>();

  const followRemote = (node: string, follower: Follower): (() => void) => {
    const remote = remotes.get(node) ?? {
      followers: new Set(),
      stop: new AbortController(),
      seen: undefined,
    };
    if (!remotes.has(node)) {
      remotes.set(node, remote);
      detach("follow the node of an alias check", watchNode(node, remote, ask, clock));
    }
    remote.followers.add(follower);
    if (remote.seen) follower.update(remote.seen);
    return () => {
      remote.followers.delete(follower);
      if (remote.followers.size > 0) return;
      remote.stop.abort();
      remotes.delete(node);
    };
  };

  const followLocal = localFollowers(state, clock);

  return (checkId, alias, report) => {
    let last: Verdict | undefined;
    const update = (seen: Seen) => {
      const verdict = judge(seen, checkId, alias.node ?? ownNode, alias.service);
      if (verdict.status === last?.status && verdict.output === last.output) return;
      last = verdict;
      report(verdict.status, verdict.output);
    };
    const isLocal = alias.node === undefined || alias.node.toLowerCase() === ownNode.toLowerCase();
    if (isLocal) return followLocal({ update }, alias.service ?? "");
    const node = alias.node?.toLowerCase() ?? "";
    if (remotes.size >= aliasNodesMax && !remotes.has(node)) {
      report("critical", `this agent already watches ${aliasNodesMax} other nodes; use fewer`);
      return () => undefined;
    }
    return followRemote(node, { update });
  };
}

/**
 * Returns the function that subscribes an alias to this node's checks. The report of an alias is itself a change of those
 * checks, so updates run in a loop and never inside each other.
 */
function localFollowers(
  state: AgentState,
  clock: Clock,
): (follower: Follower, serviceId: string) => () => void {
  const seen: Seen = {
    checks: { get: (serviceId) => state.checksOf(serviceId).map(({ record }) => record) },
    serviceIds: { has: (id) => state.service(id) !== undefined },
  };
  /** By the service that they follow. */
  const followers = new Map<string, Set<Follower>>();
  const due = new Set<string>();
  let unsubscribe: (() => void) | undefined;
  let isUpdating = false;
  let later: Timer | undefined;
  const updateDue = () => {
    if (isUpdating) return;
    later?.cancel();
    isUpdating = true;
    try {
      const rounds = new Map<string, number>();
      // The iteration includes the services that become due meanwhile, so a chain of any length settles at once.
      for (const id of due) {
        const round = rounds.get(id) ?? 0;
        if (round === roundsMax) continue;
        rounds.set(id, round + 1);
        if (id === "") for (const each of followers.keys()) due.add(each);
        due.delete(id);
        for (const follower of followers.get(id) ?? []) follower.update(seen);
      }
      if (due.size > 0) later = clock.setTimer(nextRoundsMs, guarded("update alias checks", updateDue));
    } finally {
      isUpdating = false;
    }
  };
  const onChange = ({ sync: { services, checks, removedServices = [], removedChecks = [] } }: AgentDelta) => {
    for (const id of [...services.map((each) => each.id), ...removedServices]) due.add(id);
    for (const { serviceId } of checks) due.add(serviceId);
    // A removed check no longer tells its service.
    if (removedChecks.length > 0) due.add("");
    updateDue();
  };
  return (follower, serviceId) => {
    unsubscribe ??= state.onChange(onChange);
    const ofService = followers.getOrInsertComputed(serviceId, () => new Set()).add(follower);
    follower.update(seen);
    return () => {
      if (ofService.delete(follower) && ofService.size === 0) followers.delete(serviceId);
      if (followers.size > 0) return;
      later?.cancel();
      unsubscribe?.();
      unsubscribe = undefined;
    };
  };
}

interface Verdict {
  readonly status: CheckStatus;
  readonly output: string;
}

/** Returns the status, with Consul's texts as output. */
function judge(
  { checks, serviceIds }: Seen,
  ownId: string,
  node: string,
  service: string | undefined,
): Verdict {
  if (!serviceIds)
    return {
      status: "critical",
      output: `Node ${node} does not exist, or the agent's token may not read it`,
    };
  const counted = [...new Set(["", service ?? ""])]
    .flatMap((serviceId) => checks.get(serviceId) ?? [])
    .filter(({ id }) => id !== ownId);
  if (service !== undefined && !serviceIds.has(service))
    return { status: "critical", output: `Service ${service} could not be found on node ${node}` };
  const status = worstStatus(counted);
  const failing = counted.find((check) => check.status === status && status !== "passing");
  if (failing) return { status, output: `Aliased check "${failing.name}" failing: ${failing.output}` };
  return { status, output: counted.length === 0 ? "No checks found." : "All checks passing." };
}

/** Follows the node until it has no more aliases; never rejects. */
async function watchNode(node: string, remote: RemoteNode, ask: ApiHandler, clock: Clock): Promise<void> {
  const { signal } = remote.stop;
  const name = encodeURIComponent(node);
  const show = (seen: Seen) => {
    remote.seen = seen;
    for (const { update } of remote.followers) update(seen);
  };
  let index = "0";
  const get = async (target: string) => {
    const answer = await ask({ method: "GET", target, headers: {}, body: new Uint8Array(0), signal });
    if (answer.status === 403) {
      index = "0";
      show(seenOf([], undefined));
    }
    if (answer.status !== 200) return undefined;
    // Forwarded responses have header names in lower case.
    const nextIndex = answer.headers["X-Consul-Index"] ?? answer.headers["x-consul-index"];
    const body = isByteStream(answer.body) ? await text(answer.body) : String(answer.body);
    return { json: JSON.parse(body) as unknown, nextIndex };
  };
  while (!signal.aborted) {
    try {
      const services = await get(`/v1/catalog/node-services/${name}?index=${index}&wait=${waitText}`);
      const checks = services && (await get(`/v1/health/node/${name}`));
      if (services && checks) {
        index = services.nextIndex ?? "0";
        show(seenOf(readChecks(checks.json), readServices(services.json)));
        continue;
      }
    } catch (error) {
      // Otherwise no server can be reached, which has its own row in the status.
      if (isDefect(error)) reportDefect("follow the node of an alias check", error);
    }
    await pause(clock, retryMs, signal);
  }
}

function readServices(json: unknown): string[] | undefined {
  const { Services } = json as { readonly Services: readonly { readonly ID: string }[] | null };
  return Services?.map(({ ID }) => ID);
}

function readChecks(json: unknown): SeenCheck[] {
  const checks = json as readonly Readonly<
    Record<"CheckID" | "Name" | "Output" | "ServiceID" | "Status", string>
  >[];
  return checks.map(({ CheckID, Name, Output, ServiceID, Status }) => ({
    id: CheckID,
    name: Name,
    output: Output,
    serviceId: ServiceID,
    status: Status as CheckStatus,
  }));
}
