/**
 * The flows of this node (collector/questions.ts). Refused ones arrive as samples from the packet filter, and are
 * always kept. Allowed ones are read from conntrack: its table for a request, and its events for followers.
 * The node deletes the entries of a container that has ended, so these are kept here for as long as conntrack would have.
 * Samples of what audit policies would refuse are kept apart, so that they never displace a refusal.
 *
 * Records hold no names of containers. Those are added to an answer, because Docker names a container after its first packets.
 */
import type { FlowFilter } from "../../../api/index.ts";
import type { Ip } from "../../../base/addr/index.ts";
import type { Clock, Timer } from "../../../base/clock/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import { TenantView } from "../../../base/tenancy/index.ts";
import { type FabricView, readMessage } from "../../../daemon/agent/index.ts";
import type { Connection, LoggedPacket, TrackedConnection, Traffic } from "../../../kernel/index.ts";
import { type DeclaredTable, fixedRefusals, gateway4, probePorts } from "../../../overlay/index.ts";
import { AddressIndex } from "../../conntrack/address-index.ts";
import type { RefusedQuery } from "../../egress-names/query-limit.ts";
import { LocalDecisions } from "../../policy/agent/local-decisions.ts";
import type { NodePolicies } from "../../policy/agent/node-policies.ts";
import { fairShare } from "../collector/fair-share.ts";
import { flowMatcher } from "../collector/flow-filter.ts";
import { flowLogLimits } from "../collector/limits.ts";
import { endsQuestion, type FlowsAnswer, flowsQuestion, type ReportedFlow } from "../collector/questions.ts";
import { flowOfTenant } from "../collector/tenant-flows.ts";
import { AuditLog } from "./audit-log.ts";
import { FlowNamer, type NodeKnowledge } from "./flow-namer.ts";
import { type FlowRecord, FlowTable, type Refusal, type Sieve } from "./flow-table.ts";
import { FlowBatch, type Follower, Followers, isNewTo } from "./followers.ts";
import { labelledContainers, type NodeContainers } from "./labelled-containers.ts";
import { hasUnknownDirection, inLikelyDirection } from "./picked-up.ts";
import { type Counts, RefusalCounts } from "./refusal-counts.ts";

export interface FlowLogOptions {
  readonly node: string;
  readonly clock: Clock;
  readonly traffic: Traffic;
  readonly tables: readonly DeclaredTable[];
  readonly policies: Pick<NodePolicies, "all" | "facts" | "refusals">;
  readonly view: () => FabricView;
  /** Returns the time from which the flows in a network are those of its present owner. */
  readonly knownSinceMs: (network: string) => number;
  /** Returns who has an address of this node. */
  readonly holderOf: (ip: Ip) => "container" | "node" | undefined;
  /** Whether a container of this node that has ended had the address at that time. */
  readonly hadContainer: (ip: Ip, atMs: number) => boolean;
  /** Returns the addresses of the host's links. A program may send from any of them. */
  readonly hostAddresses: () => Promise<readonly Ip[]>;
  /** Returns the outside names for which a container was given an address, the newest first. */
  readonly namesOf: (container: Ip, destination: Ip) => readonly string[];
  readonly isInside: NodeKnowledge["isInside"];
  readonly lookupsOf: NodeContainers["lookupsOf"];
  readonly portRangeOf: NodeContainers["portRangeOf"];
  readonly knowledge: () => Pick<
    NodeKnowledge,
    "ownAddresses" | "containers" | "services" | "serviceAddresses" | "published" | "gatewayOf"
  >;
  /** Start of the agent, if a policy was in audit mode then. */
  readonly auditsLostAtMs?: number;
  /** Returns why refused packets are not recorded. */
  readonly problem: () => string | undefined;
}

/** A sample can arrive just before or after its policy's time in the table. */
const changingPolicy: Refusal = { rule: "policy", reason: "a policy that was being changed" };

export class FlowLog {
  readonly #options: FlowLogOptions;
  readonly #fixedRefusals = fixedRefusals();
  readonly #refused = new FlowTable();
  readonly #audits: AuditLog;
  readonly #deleted = new FlowTable();
  /** Time at which `#deleted` last lacked room. */
  #overflowAtMs = Number.NEGATIVE_INFINITY;
  /** Time of the last sample per refused connection, the oldest first. */
  readonly #attempts = new Map<string, number>();
  readonly #followers: Followers;
  readonly #counts: RefusalCounts;
  #countTimer: Timer | undefined;
  #index: AddressIndex | undefined;
  /** As of the latest question for flows. */
  #hostAddresses: readonly Ip[] = [];

  constructor(options: FlowLogOptions) {
    const { clock, traffic } = options;
    this.#options = options;
    this.#followers = new Followers({ clock, traffic, recordOf: (connection) => this.#allowed(connection) });
    this.#counts = new RefusalCounts(
      traffic,
      options.tables,
      (mark) => this.#refusalOf(mark),
      (policy) => options.view().networks.get(policy.slice(0, policy.lastIndexOf("/")))?.createdAtMs,
    );
    this.#audits = new AuditLog(clock);
    if (options.auditsLostAtMs !== undefined) this.#audits.lost("restart", options.auditsLostAtMs);
  }

  get followers(): number {
    return this.#followers.size;
  }

  refused({ connection, mark, linkIndex }: LoggedPacket): void {
    const { clock } = this.#options;
    const refusal = this.#refusalOf(mark) ?? changingPolicy;
    const { protocol, source, sourcePort, destination, destinationPort } = connection;
    const isNew = this.#isNewAttempt(
      `${mark} ${protocol} ${source} ${sourcePort} ${destination} ${destinationPort}`,
    );
    const share = refusal.rule.startsWith("source:")
      ? `${this.#options.node} link ${linkIndex}`
      : this.#shareOf(source);
    this.#keep({ connection, refusal, share, names: this.#namesOf(connection), count: isNew ? 1 : 0 });
    this.#countTimer ??= clock.setTimer(flowLogLimits.countDelayMs, () => {
      this.#countTimer = undefined;
      this.#readCounts();
    });
  }

  /** Keeps connections that the node has deleted from conntrack at that time. */
  deleted(connections: readonly TrackedConnection[], atMs: number): void {
    // Expired records give up their room.
    this.#deleted.expire(atMs - flowLogLimits.deletedKeepMs);
    const { evicted } = this.#deleted;
    const records = connections.flatMap((connection) => this.#allowed(connection, atMs) ?? []);
    this.#deleted.addListed(records.map((record) => ({ ...record, open: 0, keptAtMs: atMs })));
    if (this.#deleted.evicted > evicted) this.#overflowAtMs = atMs;
  }

  /** Queries have a share of their own, because a container can invent any number of names. */
  refusedQuery({ container: source, name, policies, isAudit }: RefusedQuery): void {
    const reason = policies.length > 0 ? "no egress rule has this name" : "the client's labels are not known";
    this.#keep({
      connection: { protocol: "udp", source, sourcePort: 0, destination: gateway4, destinationPort: 53 },
      refusal: { rule: "dns", reason, policies, isAudit },
      query: name,
      share: `${this.#shareOf(source)} queries`,
      count: 1,
    });
  }

  /** Each policy that restricts an endpoint here has a count from the start, so that its first increase shows. */
  counts(): Counts {
    const { policies } = this.#options;
    this.#readCounts();
    for (const refusal of policies.refusals.values())
      this.#counts.add({ ...refusal, rule: refusal.direction }, 0);
    return this.#counts.totals(new Set(policies.all.map(({ network, name }) => `${network}/${name}`)));
  }

  /** @throws CONTROL_PROTOCOL, CONTROL_LIMIT */
  async answerFlows(json: string): Promise<string> {
    const { filter, limit, follower: asking, labels, tenant } = readMessage(flowsQuestion, json);
    const wantsAllowed = filter.verdict !== "refused" && !filter.audit;
    const wantsAudits = filter.verdict !== "refused";
    const sieve: Sieve = (records) =>
      Object.keys(filter).length === 0 && tenant === undefined
        ? records
        : [...this.#matching(records, filter, tenant).keys()];
    const follower =
      asking &&
      this.#followers.advance(`${tenant ?? ""}/${asking.id}`, asking.round, {
        wantsAllowed,
        wantsAudits,
        sieve,
        tenant,
      });
    const batch = follower?.answered ?? new FlowBatch(sieve);
    const isRecent = limit > 0 && (asking?.round ?? 0) === 0;
    const oldestMs = this.#options.clock.wallMs() - flowLogLimits.refusalKeepMs;
    const sampled = isRecent
      ? [...this.#refused.recordsSince(oldestMs), ...(wantsAudits ? this.#audits.records() : [])]
      : [];
    if (limit > 0) this.#hostAddresses = await this.#options.hostAddresses();
    if (isRecent && wantsAllowed) await this.#readConnections(batch, follower);
    const flows = [...this.#matching([...sampled, ...batch.table.records()], filter, tenant).values()];
    const counts = this.counts();
    const auditGaps = filter.audit ? this.#audits.gaps() : [];
    const { node, policies, knowledge, clock, problem } = this.#options;
    const ofTenant = this.#networksOf(tenant);
    const labelled =
      labels &&
      (await labelledContainers(
        {
          node,
          nowMs: clock.wallMs(),
          endpoints: policies.facts().endpoints.filter(({ network }) => ofTenant?.owns(network) ?? true),
          history: knowledge().containers,
          lookupsOf: this.#options.lookupsOf,
          portRangeOf: this.#options.portRangeOf,
        },
        labels,
      ));
    const containers = labelled?.containers.filter(
      ({ network, endedAtMs }) =>
        !ofTenant || endedAtMs === undefined || ofTenant.owned(network, endedAtMs, clock.wallMs()),
    );
    const rest = {
      ...(tenant !== undefined && { tenant }),
      refusals: counts.refusals.filter(({ packets }) => packets > 0),
      audits: counts.audits.filter(({ packets }) => packets > 0),
      ...(containers && { containers }),
      gaps: [...batch.gaps, ...auditGaps, ...(labelled?.gaps ?? []), ...[problem() ?? []].flat()],
    };
    for (let max = limit; ; max = Math.floor(max * 0.7)) {
      const shown = fairShare(flows, max);
      const omitted = flows.length - shown.length + batch.table.evicted;
      const answer = JSON.stringify({ flows: shown, omitted, ...rest } satisfies FlowsAnswer);
      if (max === 0 || Buffer.byteLength(answer) <= flowLogLimits.flowReportMaxBytes) return answer;
    }
  }

  /** @throws CONTROL_PROTOCOL, KERNEL_REFUSED */
  answerEnds(json: string): string {
    const { ends } = readMessage(endsQuestion, json);
    const namer = this.#namer([]);
    return JSON.stringify(ends.map((end) => namer.endFacts(end)));
  }

  close(): void {
    this.#countTimer?.cancel();
    this.#followers.close();
  }

  #keep(sample: Omit<FlowRecord, "atMs" | "open">): void {
    const record = { ...sample, atMs: this.#options.clock.wallMs(), open: 0 };
    (record.refusal?.isAudit ? this.#audits : this.#refused).add(record);
    if (record.count > 0) this.#followers.refused(record);
  }

  #namesOf({ source, destination, dialled }: Connection): readonly string[] {
    return this.#options.namesOf(source, dialled?.address ?? destination).slice(0, flowLogLimits.endNamesMax);
  }

  async #readConnections({ table, gaps }: FlowBatch, follower: Follower | undefined): Promise<void> {
    const { clock, traffic } = this.#options;
    // One time for all, or a connection would seem newer for being read later.
    const startMs = clock.wallMs();
    const endMs = clock.monotonicMs() + flowLogLimits.connectionsReadMs;
    try {
      for await (const page of traffic.connections()) {
        table.addListed(
          page.flatMap((connection) => {
            const record = this.#allowed(connection, startMs);
            return record && (!follower || isNewTo(follower, connection)) ? record : [];
          }),
        );
        if (clock.monotonicMs() < endMs) continue;
        gaps.add("too many tracked connections; allowed flows are sampled");
        break;
      }
    } catch (error) {
      if (!isFabricError(error)) throw error;
      gaps.add(`allowed flows are missing: ${error.message}`);
    }
    // Last, because a sweep may have deleted entries meanwhile.
    const oldestMs = startMs - flowLogLimits.deletedKeepMs;
    table.addListed(this.#deleted.recordsSince(oldestMs));
    if (this.#overflowAtMs >= oldestMs) gaps.add("too many flows of ended containers; they are sampled");
  }

  /** Returns the record of a connection of a container, unless the destination's node has the last word on it. */
  #allowed(tracked: TrackedConnection, nowMs = this.#options.clock.wallMs()): FlowRecord | undefined {
    const connection = inLikelyDirection(tracked);
    const { node, hadContainer } = this.#options;
    const { source, destination, idleMs, isOpen, isReplied } = connection;
    const atMs = nowMs - idleMs;
    const holderOf = (ip: Ip) =>
      this.#options.holderOf(ip) ?? (hadContainer(ip, atMs) ? "container" : undefined);
    const isElsewhere = (ip: Ip) => {
      const end = this.#addresses().endAt(ip);
      return end.kind === "container" && end.node !== node;
    };
    const receiver = holderOf(destination);
    // If the direction is wrong, the other node leaves the connection to this one.
    const isReported =
      receiver === "container" ||
      (holderOf(source) === "container"
        ? !isElsewhere(destination) || hasUnknownDirection(connection)
        : receiver === "node" && isElsewhere(source));
    if (!isReported || (receiver === "node" && isPathProbe(connection))) return undefined;
    return {
      connection,
      names: this.#namesOf(connection),
      share: this.#shareOf(source),
      atMs,
      count: 1,
      open: isOpen ? 1 : 0,
      isUnreplied: !isReplied,
    };
  }

  /** Keeps the flows that match, or may match once the node of the other end has added its facts. */
  #matching(
    records: readonly FlowRecord[],
    filter: FlowFilter,
    tenant: string | undefined,
  ): ReadonlyMap<FlowRecord, ReportedFlow> {
    const found = new Map<FlowRecord, ReportedFlow>();
    if (records.length === 0) return found;
    const namer = this.#namer(this.#hostAddresses);
    const matches = flowMatcher(filter);
    const mayBeDialled = namer.isDialled(filter.to, filter.port);
    const ofTenant = this.#networksOf(tenant);
    for (const record of records) {
      const flow = namer.flow(record);
      // The count of omitted flows must not tell whether a filter matches a hidden name.
      const seen = flow && ofTenant ? flowOfTenant(flow, ofTenant, this.#options.clock.wallMs()) : flow;
      if (!flow || !seen) continue;
      const isRemote = ({ node = flow.node }: ReportedFlow["from"]) => node !== flow.node;
      const from = isRemote(flow.from);
      const pending = {
        from,
        to: isRemote(flow.to),
        via: from && mayBeDialled,
        policy: from && flow.verdict === "allowed",
      };
      if (matches(seen, pending)) found.set(record, flow);
    }
    return found;
  }

  #networksOf(tenant: string | undefined): TenantView | undefined {
    if (tenant === undefined) return undefined;
    const { view, knownSinceMs } = this.#options;
    // Only a new definition has the time 0, and its label would count although a release before 0.9.0 has set it.
    const networks = view()
      .networks.values()
      .map((each) => ({ ...each, createdAtMs: each.createdAtMs && Math.max(1, knownSinceMs(each.name)) }));
    return TenantView.among(networks, tenant);
  }

  /** Other nodes are not told of `hostAddresses`, because their policies do not take them for this node's. */
  #namer(hostAddresses: readonly Ip[]): FlowNamer {
    const { node, clock, traffic, policies, knowledge } = this.#options;
    const facts = policies.facts();
    const decisions = new LocalDecisions(facts);
    const known = knowledge();
    return new FlowNamer({
      ...known,
      ownAddresses: [...known.ownAddresses, ...hostAddresses],
      namesOf: (connection) => this.#namesOf(connection),
      isInside: this.#options.isInside,
      admittedNames: facts.namesOf ?? (() => []),
      hasRefused: this.#refused.finder(isLasting),
      node,
      nowMs: clock.wallMs(),
      addresses: this.#addresses(),
      decisions,
      traffic,
    });
  }

  #addresses(): AddressIndex {
    const view = this.#options.view();
    if (this.#index?.view !== view) this.#index = new AddressIndex(view);
    return this.#index;
  }

  #shareOf(source: Ip): string {
    return this.#addresses().endAt(source).kind === "outside" ? `${this.#options.node} outside` : source;
  }

  #refusalOf(mark: number): Refusal | undefined {
    const found = this.#options.policies.refusals.get(mark);
    if (!found) return this.#fixedRefusals.get(mark);
    return {
      rule: found.direction,
      reason: `no ${found.direction} rule allows it`,
      policies: found.policies,
      ...(found.isAudit && { isAudit: true }),
    };
  }

  #isNewAttempt(key: string): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    const lastMs = this.#attempts.get(key);
    this.#attempts.delete(key);
    this.#attempts.set(key, nowMs);
    const [oldest = key] = this.#attempts.keys();
    if (this.#attempts.size > flowLogLimits.flowsKeptMax) this.#attempts.delete(oldest);
    return lastMs === undefined || nowMs - lastMs > flowLogLimits.retransmissionMs;
  }

  /** The counts stay in the kernel, so the next reading makes up for one that fails. */
  #readCounts(): void {
    try {
      if (this.#counts.read()) this.#audits.lost("flood");
    } catch (error) {
      if (!isFabricError(error)) throw error;
    }
  }
}

/** A container without labels is refused only for a moment, and a forged packet is none of the flow's. */
function isLasting({ refusal }: FlowRecord): boolean {
  return refusal?.rule !== "unlabelled" && !refusal?.rule.startsWith("source:");
}

/** Another node sends these from the first address of its block, which a container may have. */
function isPathProbe({ protocol, sourcePort, destinationPort }: Connection): boolean {
  return protocol === "udp" && sourcePort === probePorts.sourcePort && destinationPort === probePorts.port;
}
