/**
 * Applies network policies to the lookups of containers. A query may be refused (query-limit.ts). The addresses of an answer
 * go to the history, and those of allowed names to the packet filter, before the container gets the reply: a first packet that
 * arrives too early costs a connection one second.
 *
 * A query for the target of a CNAME also counts for the names that led the container to it (aliases.ts).
 */
import type { ComponentStatus, Metric } from "../../api/index.ts";
import { cidrContains, familyOf, type Ip, parseIp } from "../../base/addr/index.ts";
import { type Clock, waitAtMost } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import type { ContainerNames, FabricView } from "../../daemon/agent/index.ts";
import type { AnswerListener, LookupGuard } from "../../dns/index.ts";
import { isOfCluster } from "../../policy/index.ts";
import type { NodePolicies } from "../policy/agent/node-policies.ts";
import { AdmittedAddresses } from "./admitted-addresses.ts";
import { Aliases } from "./aliases.ts";
import { type AskedList, AskedNames } from "./asked-names.ts";
import { type DnsClient, DnsClients } from "./dns-clients.ts";
import { EgressReport, type Mishap } from "./egress-report.ts";
import type { FurtherAddresses } from "./host-addresses.ts";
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
  readonly hosts: Pick<FurtherAddresses, "has" | "whenKnown">;
  readonly tenantAt?: (ip: Ip) => string | undefined;
  readonly leasedAtMs: LeasedAt;
  /** The zones that have name servers of their own. */
  readonly forwardZones: readonly string[];
  readonly file: string;
  readonly aliasFile: string;
  readonly onRefused: (query: RefusedQuery) => void;
}

type Answer = Parameters<AnswerListener>[0];

/** As a forward zone, its names count as the fabric's own: the cluster's DNS answers them without asking anybody. */
const clusterZone = "cluster.local";

export class EgressNames implements LookupGuard {
  readonly history = new LookupHistory();
  readonly #asked = new AskedNames();
  readonly inside: InsideAddresses;
  readonly admitted: AdmittedAddresses;
  readonly #aliases: Aliases;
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
    const { clock, policies, names, view, ranges, hosts, leasedAtMs } = options;
    this.inside = new InsideAddresses(view, ranges, (ip) => hosts.has(ip));
    this.#options = options;
    this.#clients = new DnsClients(policies, names);
    this.#file = new LookupFile(options.file, leasedAtMs, parseIp);
    const aliasFile = new LookupFile(options.aliasFile, leasedAtMs, String);
    this.#aliases = new Aliases(clock, aliasFile, () => this.#clients.policies.length > 0);
    this.#report = new EgressReport(clock);
    const restored = this.#file.read();
    for (const lookup of restored) {
      this.history.add(lookup);
      this.#askers.set(lookup.source, leasedAtMs(lookup.source));
    }
    for (const source of this.#aliases.sources()) this.#askers.set(source, leasedAtMs(source));
    if (this.#askers.size > 0) detach("read the hosts' addresses", hosts.whenKnown());
    this.admitted = new AdmittedAddresses(
      {
        clock,
        filter: policies.filter,
        file: this.#file,
        history: this.history,
        patternsOf: (source) => this.#clients.patternsOf(source),
        isInside: (ip) => this.inside.has(ip),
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
    const { hosts, leasedAtMs, onRefused } = this.#options;
    if (this.#awaitsLabels(ip)) await this.#waitForLabels(ip);
    const sources = this.#clients.at(ip)?.addresses ?? [];
    for (const source of sources) this.#askers.set(source, leasedAtMs(source));
    const refusal = this.#refusal(ip, name);
    if (refusal) {
      this.#report.noteQuery(refusal.isAudit ? "audited" : "refused", this.#nameOf(ip), name);
      onRefused({ container: ip, name, ...refusal });
      if (!refusal.isAudit) return undefined;
    }
    const leases = sources.map(leasedAtMs);
    const known = sources.length > 0 ? hosts.whenKnown() : undefined;
    const outcomes = this.#isOfCluster(name)
      ? []
      : sources.map((source, i) => this.#asked.add(source, leases[i], name));
    return async (answer) => {
      if (answer.outcome !== "failed") for (const take of outcomes) take(answer.outcome === "exists");
      if (this.#clients.policies.length > 0) await known;
      // The container may have ended meanwhile, and another may have its address.
      const current = sources.filter(
        (source, i) => this.#askers.has(source) && leasedAtMs(source) === leases[i],
      );
      await this.#admit(this.#learn(current, name, answer));
    };
  }

  admitsByName(ip: Ip): boolean {
    const endpoints = this.#clients.policies.length > 0 ? this.#clients.at(ip)?.endpoints : undefined;
    return endpoints?.some(({ policies, undecided }) => policies.length + undecided.length > 0) ?? false;
  }

  /** Returns the names that the container with this lease has asked for, without those that a policy has closed since. */
  askedBy(ip: Ip, leasedAtMs: number): AskedList {
    const list = this.#asked.of(ip, leasedAtMs);
    if (!this.#clients.at(ip) || this.#options.leasedAtMs(ip) !== leasedAtMs) return list;
    const isOpen = (name: string) => this.#refusal(ip, name)?.isAudit !== false;
    return { ...list, answered: list.answered.filter(isOpen), failed: list.failed.filter(isOpen) };
  }

  /** Forgets what the containers with these addresses may reach. */
  end(addresses: readonly Ip[]): Promise<void> {
    for (const ip of addresses) {
      this.history.end(ip);
      this.#asked.end(ip);
      this.#aliases.forget(ip);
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

  /** `haveHostsChanged`: a node may have a new address. */
  sweep(haveHostsChanged = false): void {
    const view = this.#options.view();
    this.admitted.sweep(haveHostsChanged || view !== this.#sweptView);
    this.#aliases.sweep();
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

  tenantProblems() {
    return this.#report.tenantProblems();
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
    if (client) return this.#refusalOf(client, name);
    const networks = this.#options.view().networks.values();
    const own = networks.find(({ pools }) => pools.some(({ cidr }) => cidrContains(cidr, ip)));
    return enforcedLimits(policies.filter((policy) => isOfCluster(policy) || policy.network === own?.name));
  }

  /** The mildest verdict of the name and of those that led to it applies. */
  #refusalOf({ addresses, endpoints }: DnsClient, name: string): Refusal | undefined {
    let mildest = refusalOf(endpoints, name);
    for (const origin of mildest ? this.#aliases.leadingTo(addresses, name) : []) {
      const refusal = refusalOf(endpoints, origin);
      if (!refusal) return undefined;
      if (refusal.isAudit) mildest = refusal;
    }
    return mildest;
  }

  #isOfCluster(name: string): boolean {
    return (
      name.endsWith(`.${clusterZone}`) &&
      isMatchable(name) &&
      this.#options.forwardZones.includes(clusterZone)
    );
  }

  /** Keeps the aliases of an answer, and returns its lookups. */
  #learn(sources: readonly Ip[], asked: string, { aliases, addresses }: Answer): readonly Lookup[] {
    const { answerAliasesMax, answerNamesMax, admittedPerContainerMax } = egressNameLimits;
    const chain = [{ name: asked, ttlSeconds: 0 }, ...aliases];
    // For a Service of the type ExternalName, the cluster's DNS has asked for the first outside name.
    const [first, ...rest] = chain.slice(chain.findIndex(({ name }) => !this.#isOfCluster(name)));
    const [source] = sources;
    if (!source || !first || this.#isOfCluster(first.name)) return [];
    const { name } = first;
    const targets = rest.filter((_, i) => i < answerAliasesMax - 1 || i === rest.length - 1);
    this.#aliases.add(
      targets.map((target) => ({
        source,
        destination: target.name,
        name,
        expiresAtMs: this.#expiry(target),
      })),
    );
    const nowMs = this.#options.clock.wallMs();
    const origins = [...this.#aliases.leadingTo(sources, name).toReversed(), name];
    return sources.flatMap((source) => {
      // A client that has the target's addresses in its cache does not ask for them again.
      const cached = targets
        .flatMap((target) => this.history.named(source, target.name))
        .filter(({ expiresAtMs }) => expiresAtMs > nowMs);
      const fresh = addresses
        .filter(({ ip }) => familyOf(ip) === familyOf(source))
        .map((address) => ({ destination: address.ip, expiresAtMs: this.#expiry(address) }));
      const found = [...cached, ...fresh];
      if (found.length === 0) return [];
      const rank = (name: string) => (this.admitted.isAllowed({ source, name }) ? 0 : 1);
      const namesMax = Math.min(answerNamesMax, Math.ceil(admittedPerContainerMax / found.length));
      const names = origins.toSorted((a, b) => rank(a) - rank(b)).slice(0, namesMax);
      // The history lists the last name first.
      return names.toReversed().flatMap((name) => found.map((each) => ({ ...each, source, name })));
    });
  }

  #expiry({ ttlSeconds }: { readonly ttlSeconds: number }): number {
    const { admittedSecondsMin, admittedSecondsMax } = egressNameLimits;
    const seconds = Math.min(Math.max(ttlSeconds, admittedSecondsMin), admittedSecondsMax);
    return this.#options.clock.wallMs() + 1000 * seconds;
  }

  /** The reply is sent also when the kernel fails: the filter tries again, and so does TCP. */
  async #admit(lookups: readonly Lookup[]): Promise<void> {
    const { clock, policies } = this.#options;
    for (const lookup of lookups) this.history.add(lookup);
    const learning = this.admitted.admit(lookups);
    if (!learning) return;
    const isLoaded = learning.then(() => policies.filter.status.problem === undefined);
    if (!(await waitAtMost(clock, egressNameLimits.kernelWaitMs, isLoaded)))
      for (const lookup of lookups) this.#noteMishap("kernel", lookup);
  }

  #noteMishap(kind: Mishap, lookup: Lookup): void {
    this.#report.noteMishap(
      kind,
      this.#nameOf(lookup.source),
      lookup,
      this.#options.tenantAt?.(lookup.source),
    );
  }

  #nameOf(ip: Ip): string {
    return this.#clients.at(ip)?.name ?? ip;
  }
}
