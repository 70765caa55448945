/**
 * Applies network policies to the lookups of containers. A query may be refused (query-limit.ts). The addresses of an answer
 * go to the history, and those of allowed names to the packet filter, before the container gets the reply: a first packet that
 * arrives too early costs a connection one second.
 */
import type { ComponentStatus, Metric } from "../../../api/index.ts";
import { cidrContains, familyOf, type Ip } from "../../../base/addr/index.ts";
import { type Clock, waitAtMost } from "../../../base/clock/index.ts";
import {
  type AnsweredAddress,
  type AnswerListener,
  ignoreAnswer,
  type LookupGuard,
} from "../../../dns/index.ts";
import { isOfCluster } from "../../../policy/index.ts";
import type { ContainerNames } from "../containers/container-names.ts";
import type { FabricView } from "../dataplane/fabric-view.ts";
import type { NodePolicies } from "../policy/node-policies.ts";
import { AdmittedAddresses } from "./admitted-addresses.ts";
import { type DnsClient, DnsClients } from "./dns-clients.ts";
import { EgressReport, type Mishap } from "./egress-report.ts";
import { type AppliedRanges, InsideAddresses } from "./inside-addresses.ts";
import { egressNameLimits } from "./limits.ts";
import { type LeasedAt, LookupFile } from "./lookup-file.ts";
import { LookupHistory } from "./lookup-history.ts";
import type { Lookup } from "./lookup-table.ts";
import { enforcedLimits, isMatchable, type Refusal, type RefusedQuery, refusalOf } from "./query-limit.ts";

export interface EgressNamesOptions {
  readonly clock: Clock;
  readonly policies: Pick<NodePolicies, "all" | "endpoints" | "filter" | "whenKnown">;
  readonly names: Pick<ContainerNames, "at">;
  readonly view: () => Pick<FabricView, "networks" | "pools" | "nodes">;
  readonly ranges: () => AppliedRanges;
  readonly leasedAtMs: LeasedAt;
  /** The zones that have name servers of their own. */
  readonly forwardZones: readonly string[];
  readonly file: string;
  readonly onRefused: (query: RefusedQuery) => void;
}

/** As a forward zone, its names count as the fabric's own: the cluster's DNS answers them without asking anybody. */
const clusterZone = "cluster.local";

export class EgressNames implements LookupGuard {
  readonly history = new LookupHistory();
  readonly admitted: AdmittedAddresses;
  readonly #options: EgressNamesOptions;
  readonly #clients: DnsClients;
  readonly #file: LookupFile;
  readonly #report: EgressReport;
  /** The addresses of the containers that have asked, each with the time of its lease. */
  readonly #askers = new Map<Ip, number | undefined>();
  /** Containers whose labels have not come in time. Their further queries do not wait. */
  readonly #unlabelled = new Set<Ip>();
  #sweptView: unknown;

  constructor(options: EgressNamesOptions) {
    const { clock, policies, names, view, ranges, leasedAtMs } = options;
    const inside = new InsideAddresses(view, ranges);
    this.#options = options;
    this.#clients = new DnsClients(policies, names);
    this.#file = new LookupFile(options.file, leasedAtMs);
    this.#report = new EgressReport(clock);
    const restored = this.#file.read();
    for (const lookup of restored) {
      this.history.add(lookup);
      this.#askers.set(lookup.source, leasedAtMs(lookup.source));
    }
    this.admitted = new AdmittedAddresses(
      {
        clock,
        filter: policies.filter,
        file: this.#file,
        history: this.history,
        patternsOf: (source) => this.#clients.patternsOf(source),
        isInside: (ip) => inside.has(ip),
        onLoss: (lookup, reason) => this.#noteMishap(reason, lookup),
      },
      restored,
    );
  }

  async judge(ip: Ip, name: string): ReturnType<LookupGuard["judge"]> {
    const refusal = this.#refusal(ip, name);
    if (!refusal) return "allowed";
    return refusal.isAudit ? "audited" : "refused";
  }

  async begin(ip: Ip, name: string): Promise<AnswerListener | undefined> {
    const { leasedAtMs, onRefused } = this.#options;
    if (this.#awaitsLabels(ip)) await this.#waitForLabels(ip);
    const sources = this.#clients.at(ip)?.addresses ?? [];
    for (const source of sources) this.#askers.set(source, leasedAtMs(source));
    const refusal = this.#refusal(ip, name);
    if (refusal) {
      this.#report.noteQuery(refusal.isAudit ? "audited" : "refused", this.#nameOf(ip), name);
      onRefused({ container: ip, name, ...refusal });
      if (!refusal.isAudit) return undefined;
    }
    if (this.#isOfCluster(name)) return ignoreAnswer;
    const leases = sources.map(leasedAtMs);
    return (addresses) => {
      // The container may have ended meanwhile, and another may have its address.
      const current = sources.filter(
        (source, i) => this.#askers.has(source) && leasedAtMs(source) === leases[i],
      );
      return this.#answered(this.#lookups(current, name, addresses));
    };
  }

  /** Forgets what the containers with these addresses may reach. */
  end(addresses: readonly Ip[]): Promise<void> {
    for (const ip of addresses) {
      this.history.end(ip);
      this.#askers.delete(ip);
      this.#unlabelled.delete(ip);
    }
    return this.admitted.forget(addresses);
  }

  /** Resolves when new containers with these addresses inherit nothing. A repeated attachment keeps its lookups. */
  async reuse(addresses: readonly Ip[]): Promise<void> {
    const { leasedAtMs } = this.#options;
    // An address may be leased again before the end of its previous container is reported.
    const forgotten = this.end(
      addresses.filter((ip) => this.#askers.has(ip) && this.#askers.get(ip) !== leasedAtMs(ip)),
    );
    for (const ip of addresses) this.history.reuse(ip);
    await forgotten;
  }

  sweep(): void {
    const view = this.#options.view();
    this.admitted.sweep(view !== this.#sweptView);
    this.#sweptView = view;
  }

  components(): readonly ComponentStatus[] {
    const selected = this.#clients
      .list()
      .filter(({ endpoints }) => endpoints.some(({ policies }) => policies.length > 0));
    const isSilent = ({ addresses }: DnsClient) => !addresses.some((ip) => this.#askers.has(ip));
    return this.#report.components({
      containers: selected.length,
      admitted: this.admitted.size,
      silent: selected.filter(isSilent).map(({ name }) => name),
      fileProblem: this.#file.problem,
    });
  }

  metrics(): readonly Metric[] {
    return this.#report.metrics(this.admitted.size);
  }

  #awaitsLabels(ip: Ip): boolean {
    if (this.#clients.policies.length === 0 || this.#unlabelled.has(ip)) return false;
    const endpoints = this.#clients.at(ip)?.endpoints ?? [];
    return endpoints.some(({ endpoint, undecided }) => !endpoint.labels || undecided.length > 0);
  }

  /** Docker reports the labels and the other networks of a container just after its start, and many programs do not ask twice. */
  async #waitForLabels(ip: Ip): Promise<void> {
    await this.#options.policies.whenKnown(() => !this.#awaitsLabels(ip), egressNameLimits.labelsWaitMs);
    if (this.#awaitsLabels(ip)) this.#unlabelled.add(ip);
  }

  #refusal(ip: Ip, name: string): Refusal | undefined {
    const { policies } = this.#clients;
    if (policies.length === 0 || this.#isOfCluster(name)) return undefined;
    const client = this.#clients.at(ip);
    if (client) return refusalOf(client.endpoints, name);
    const networks = this.#options.view().networks.values();
    const own = networks.find(({ pools }) => pools.some(({ cidr }) => cidrContains(cidr, ip)));
    return enforcedLimits(policies.filter((policy) => isOfCluster(policy) || policy.network === own?.name));
  }

  #isOfCluster(name: string): boolean {
    return (
      name.endsWith(`.${clusterZone}`) &&
      isMatchable(name) &&
      this.#options.forwardZones.includes(clusterZone)
    );
  }

  #lookups(sources: readonly Ip[], name: string, addresses: readonly AnsweredAddress[]): readonly Lookup[] {
    const { answerAddressesMax, admittedSecondsMin, admittedSecondsMax } = egressNameLimits;
    const nowMs = this.#options.clock.wallMs();
    return addresses.slice(0, answerAddressesMax).flatMap(({ ip: destination, ttlSeconds }) => {
      const expiresAtMs =
        nowMs + 1000 * Math.min(Math.max(ttlSeconds, admittedSecondsMin), admittedSecondsMax);
      return sources
        .filter((source) => familyOf(source) === familyOf(destination))
        .map((source) => ({ source, destination, name, expiresAtMs }));
    });
  }

  /** The reply is sent also when the kernel fails: the filter tries again, and so does TCP. */
  async #answered(lookups: readonly Lookup[]): Promise<void> {
    const { clock, policies } = this.#options;
    for (const lookup of lookups) this.history.add(lookup);
    const learning = this.admitted.admit(lookups);
    if (!learning) return;
    const isLoaded = learning.then(() => policies.filter.status.problem === undefined);
    if (!(await waitAtMost(clock, egressNameLimits.kernelWaitMs, isLoaded)))
      for (const lookup of lookups) this.#noteMishap("kernel", lookup);
  }

  #noteMishap(kind: Mishap, lookup: Lookup): void {
    this.#report.noteMishap(kind, this.#nameOf(lookup.source), lookup);
  }

  #nameOf(ip: Ip): string {
    return this.#clients.at(ip)?.name ?? ip;
  }
}
