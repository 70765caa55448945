/**
 * Answers `GET /v1/heddle/flows` by asking the nodes (questions.ts). It keeps no state between requests: a cursor names
 * a follower that the nodes keep, so the next request may go to any agent or server.
 *
 * Cost: one question per node, and one more per `endsPerQuestionMax` flows between two nodes.
 */
import { randomBytes } from "node:crypto";
import * as z from "zod";
import {
  type Flow,
  type FlowEnd,
  type FlowFilter,
  type Flows,
  type FlowsRequest,
  flowsShownMax,
  type RefusalCount,
} from "../../../api/index.ts";
import { type Clock, waitAtMost } from "../../../base/clock/index.ts";
import { FabricError, isFabricError, messageOf } from "../../../base/errors/index.ts";
import { Shares } from "../../../base/queue/index.ts";
import { type PooledNetwork, TenantView } from "../../../base/tenancy/index.ts";
import { fairShare } from "./fair-share.ts";
import { flowMatcher } from "./flow-filter.ts";
import { flowLogLimits } from "./limits.ts";
import { mergeAudits } from "./merge-audits.ts";
import {
  type EndFacts,
  endsAnswer,
  type FlowsAnswer,
  type FlowsQuestion,
  flowsAnswer,
  outdatedReason,
  type ReportedFlow,
} from "./questions.ts";
import { flowOfTenant, reportOfTenant } from "./tenant-flows.ts";

export interface FlowCollectorOptions {
  readonly clock: Clock;
  /** Names of the nodes that run an agent. */
  readonly nodes: () => readonly string[];
  /** Returns the tenant of a machine. A tenant's request neither asks nor names the machines of others. */
  readonly ownerOf?: (node: string) => string | undefined;
  readonly networks: () => Promise<Iterable<PooledNetwork>>;
  readonly ask: (node: string, json: string) => Promise<string>;
}

/** Delay before a node that answers too many questions is asked again. */
const busyRetryMs = 100;
const passingLimits: readonly unknown[] = ["questionsMax", "lookupsMax"];

export class FlowCollector {
  readonly #options: FlowCollectorOptions;
  readonly #requests = new Shares({ max: flowLogLimits.flowRequestsMax });

  constructor(options: FlowCollectorOptions) {
    this.#options = options;
  }

  /** @throws CONTROL_LIMIT, IPAM_NODE_NOT_FOUND, ADDR_INVALID_CIDR */
  async collect(request: FlowsRequest): Promise<Flows> {
    const { flowRequestsMax: max } = flowLogLimits;
    const { tenant } = request;
    if (!this.#requests.enter(tenant ?? ""))
      throw new FabricError(
        "CONTROL_LIMIT",
        "list flows: the limit flowRequestsMax is reached; ask again later",
        {
          details: { limit: "flowRequestsMax", max },
        },
      );
    try {
      if (tenant === undefined) return await this.#collect(request);
      const networks = TenantView.among(await this.#options.networks(), tenant);
      return reportOfTenant(await this.#collect(request, networks), networks, this.#options.clock.wallMs());
    } finally {
      this.#requests.leave(tenant ?? "");
    }
  }

  async #collect(
    { filter, limit, follow, mayReadService, withHalves, labels, tenant }: FlowsRequest,
    ofTenant?: TenantView,
  ): Promise<Flows> {
    const { askedNodesMax, examinedFlowsMax, reportedFlowsMax, labelledContainersMax } = flowLogLimits;
    const matches = flowMatcher(filter);
    const isHidden = (node: string | undefined) =>
      tenant !== undefined && node !== undefined && (this.#options.ownerOf?.(node) ?? tenant) !== tenant;
    const all = inOrderOfInterest(
      this.#options.nodes().filter((node) => !isHidden(node)),
      filter,
    );
    const nodes = all.slice(0, askedNodesMax);
    const { from, to, policy, port } = filter;
    const mayMiss = limit > 0 && [from, to, policy, port].some((each) => each !== undefined);
    const examinedMax = mayMiss ? examinedFlowsMax : limit;
    const follower = follow === undefined ? undefined : followerOf(follow);
    const question: FlowsQuestion = {
      kind: "flows",
      filter,
      limit: Math.min(examinedMax, flowsShownMax, Math.ceil(reportedFlowsMax / nodes.length)),
      ...(follower && { follower }),
      withAudits: true,
      ...(tenant !== undefined && { tenant }),
    };
    const questionFor = (node: string): FlowsQuestion =>
      labels?.mayRead(node)
        ? {
            ...question,
            labels: { keys: [...labels.keys], max: Math.ceil(labelledContainersMax / nodes.length) },
          }
        : question;
    const reports = await this.#askAll(nodes, (node, ask) => ask(node, questionFor(node), flowsAnswer));
    for (const [node, answer] of reports.results) if (answer.tenant !== tenant) reports.results.delete(node);
    const answers = [...reports.results.values()];
    const reported = [...reports.results].flatMap(([node, { flows }]) =>
      flows.map((flow) => ({ ...flow, node })),
    );
    const examined = fairShare(reported, examinedMax);
    const others = await this.#otherEnds(
      examined,
      new Set(all.filter((node) => !reports.failures.has(node))),
    );
    const whole = examined.flatMap((flow) => completed(flow, others.facts.get(flow), withHalves) ?? []);
    const matching = mergeAudits(whole)
      .flatMap((flow) =>
        ofTenant
          ? (flowOfTenant(withoutHiddenNodes(flow, isHidden), ofTenant, this.#options.clock.wallMs()) ?? [])
          : flow,
      )
      .map((flow) => withReadableServices(flow, mayReadService))
      .filter((flow) => matches(flow));
    const shown = fairShare(matching, limit);
    const leftOut = reported.length - examined.length + matching.length - shown.length;
    const audits = summed(answers.flatMap((answer) => answer.audits ?? []));
    const labelled = labels && containersOf(reports.results);
    return {
      flows: shown.map(({ share: _share, sourcePort: _port, ageMs: _age, ...flow }) => flow),
      omitted: answers.reduce((sum, { omitted }) => sum + omitted, leftOut),
      refusals: summed(answers.flatMap(({ refusals }) => refusals)),
      ...(audits.length > 0 && { audits }),
      ...(labelled && { containers: labelled.containers }),
      unobserved: notes(reports.failures),
      incomplete: notes([
        ...[...reports.results].flatMap(([node, { gaps }]) => gaps.map((gap) => [node, gap] as const)),
        ...[...others.failures].map(([node, reason]) => [node, `names are missing: ${reason}`] as const),
        ...(labelled?.gaps ?? []),
      ]),
      unaskedNodes: all.length - nodes.length,
      ...(follower && { cursor: `${follower.id}.${follower.round + 1}` }),
    };
  }

  /** Asks the node at the other end of each flow, if it is one of `nodes`. */
  async #otherEnds(flows: readonly ReportedFlow[], nodes: ReadonlySet<string>) {
    const { endsPerQuestionMax, askedNodesMax } = flowLogLimits;
    const wanted = flows.flatMap((flow) =>
      (["from", "to"] as const).flatMap((side) => {
        const { node = flow.node } = flow[side];
        return node !== flow.node && nodes.has(node) ? [{ node, flow, side }] : [];
      }),
    );
    const byNode = Map.groupBy(wanted, ({ node }) => node);
    const facts = new Map<ReportedFlow, Partial<Record<"from" | "to", EndFacts | undefined>>>();
    const { failures } = await this.#askAll([...byNode.keys()].slice(0, askedNodesMax), async (node, ask) => {
      const queue = byNode.get(node) ?? [];
      while (queue.length > 0) {
        const batch = queue.splice(0, endsPerQuestionMax);
        const ends = batch.map(({ side, flow: { protocol, from, sourcePort, to, port = 0, ageMs } }) => {
          return { side, protocol, from: from.address, sourcePort, to: to.address, port, ageMs };
        });
        const answer = await ask(node, { kind: "flow-ends", ends }, endsAnswer);
        for (const [i, { flow, side }] of batch.entries())
          facts.set(flow, { ...facts.get(flow), [side]: answer[i] });
      }
    });
    return { facts, failures };
  }

  /** Runs the work for a bounded number of nodes at a time. All questions share one deadline. */
  async #askAll<T>(nodes: readonly string[], work: (node: string, ask: Ask) => Promise<T>) {
    const deadlineMs = this.#options.clock.monotonicMs() + flowLogLimits.flowAnswerMs;
    const ask: Ask = async (node, question, shape) =>
      shape.parse(JSON.parse(await this.#askUntil(deadlineMs, node, JSON.stringify(question))));
    const results = new Map<string, T>();
    const failures = new Map<string, string>();
    const queue = nodes.values();
    const worker = async () => {
      for (const node of queue)
        await work(node, ask).then(
          (result) => results.set(node, result),
          (error: unknown) => failures.set(node, reasonOf(error)),
        );
    };
    await Promise.all(Array.from({ length: flowLogLimits.askedAtOnceMax }, worker));
    return { results, failures };
  }

  async #askUntil(deadlineMs: number, node: string, json: string): Promise<string> {
    const { clock, ask } = this.#options;
    for (
      let leftMs = deadlineMs - clock.monotonicMs();
      leftMs > 0;
      leftMs = deadlineMs - clock.monotonicMs()
    ) {
      try {
        const answer = await waitAtMost(clock, leftMs, ask(node, json));
        if (answer === undefined) break;
        return answer;
      } catch (error) {
        if (!isFabricError(error, "CONTROL_LIMIT") || !passingLimits.includes(error.details["limit"]))
          throw error;
        await clock.sleep(busyRetryMs);
      }
    }
    throw new FabricError("CONTROL_TIMEOUT", `ask node "${node}": no answer in time; check its agent`);
  }
}

type Ask = <T>(node: string, question: object, shape: z.ZodType<T>) => Promise<T>;

function followerOf(cursor: string): NonNullable<FlowsQuestion["follower"]> {
  const [id = "", round] = cursor.split(".");
  return round === undefined
    ? { id: randomBytes(8).toString("hex"), round: 0 }
    : { id, round: Number(round) };
}

/** @throws IPAM_NODE_NOT_FOUND */
function inOrderOfInterest(nodes: readonly string[], { node, from, to }: FlowFilter): readonly string[] {
  if (node !== undefined && !nodes.includes(node))
    throw new FabricError(
      "IPAM_NODE_NOT_FOUND",
      `list flows: the fabric has no node ${JSON.stringify(node)}; see \`heddle node ls\``,
    );
  const named = [node, from, to].flatMap((each) => (each !== undefined && nodes.includes(each) ? each : []));
  return [...new Set([...named, ...nodes.toSorted()])];
}

function containersOf(answers: ReadonlyMap<string, FlowsAnswer>) {
  return {
    containers: [...answers].flatMap(([node, { containers = [] }]) =>
      containers.map((container) => ({ ...container, node })),
    ),
    gaps: [...answers].flatMap(([node, { containers }]) =>
      containers ? [] : [[node, "labels are missing: the token lacks node:read"] as const],
    ),
  };
}

/** Adds what the nodes of the ends know. Undefined if that shows a duplicate, or traffic between two nodes. */
function completed(
  flow: ReportedFlow,
  { from, to }: Partial<Record<"from" | "to", EndFacts | undefined>> = {},
  withHalves = false,
): ReportedFlow | undefined {
  const via = flow.via ?? from?.via;
  const names = flow.to.names ?? from?.names;
  const whole = {
    ...flow,
    from: from?.end ?? flow.from,
    to: { ...(to?.end ?? flow.to), ...(names && { names }) },
    ...(via && { via }),
  };
  if (flow.verdict === "refused") return whole;
  if (flow.audit && to?.isRefused) return undefined;
  const isDuplicate = to?.isPublished && !flow.audit && !withHalves;
  if (isDuplicate || (whole.from.kind !== "container" && whole.to.kind !== "container")) return undefined;
  const policies = [...new Set([...(flow.policies ?? []), ...(from?.policy ? [from.policy] : [])])];
  // The client's node judges a published port by the dialled address, and not by this destination.
  const isOutdated = flow.audit && (to?.isOutdated || (from?.isOutdated && !flow.via));
  // The reporting node cannot judge a flow whose other end has left its peer groups.
  const { reason: _, ...unjudged } = whole;
  return {
    ...(!flow.audit && (from?.hasEnded || to?.hasEnded) ? unjudged : whole),
    ...(policies[0] !== undefined && { policy: policies[0], policies }),
    ...(isOutdated && { reason: outdatedReason }),
  };
}

function withoutHiddenNodes(
  flow: ReportedFlow,
  isHidden: (node: string | undefined) => boolean,
): ReportedFlow {
  const shown = (end: FlowEnd): FlowEnd =>
    end.kind === "node" && isHidden(end.node) ? { kind: "outside", address: end.address } : end;
  return { ...flow, from: shown(flow.from), to: shown(flow.to) };
}

function withReadableServices<T extends Flow>(flow: T, mayRead: (service: string) => boolean): T {
  const readable = <End extends Pick<FlowEnd, "service" | "services">>({
    service,
    services,
    ...end
  }: End) => {
    const names = (services ?? (service === undefined ? [] : [service])).filter(mayRead);
    return {
      ...end,
      ...(names.length > 0 && { service: names[0] }),
      ...(names.length > 1 && { services: names }),
    };
  };
  return {
    ...flow,
    from: readable(flow.from),
    to: readable(flow.to),
    ...(flow.via && { via: readable(flow.via) }),
  };
}

function summed(counts: readonly RefusalCount[]): RefusalCount[] {
  const sums = new Map<string, RefusalCount>();
  for (const count of counts) {
    const key = `${count.policy ?? ""} ${count.rule}`;
    sums.set(key, { ...count, packets: count.packets + (sums.get(key)?.packets ?? 0) });
  }
  return [...sums].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, count]) => count);
}

function notes(reasons: Iterable<readonly [string, string]>): Flows["unobserved"] {
  return [...reasons].sort(([a], [b]) => (a < b ? -1 : 1)).map(([node, reason]) => ({ node, reason }));
}

function reasonOf(error: unknown): string {
  if (error instanceof z.ZodError || isFabricError(error, "CONTROL_PROTOCOL"))
    return "its agent uses another format; install the same release on all nodes";
  return messageOf(error).replace(/^ask node "[^"]*": /, "");
}
