/**
 * Keeps conntrack free of flows that contradict the node's state (stale-flow.ts). Callers report each change after the
 * kernel has it; a packet before that would create the flow again.
 *
 * Changes are collected, and one sweep serves all of them. It searches only for the flows that they concern. The whole
 * table is searched at the start, after rules were lost, and every `fullSweepMs`. Each sweep is followed by a pause in
 * proportion to its CPU time, which bounds the cost of a large table. Its duration would also count the waits of a busy host.
 *
 * Only the attachment of an address that has just ended waits for a sweep.
 */
import {
  type Cidr,
  cidrContains,
  cidrFamily,
  cidrFirst,
  familyOf,
  hostCidr,
  type Ip,
} from "../../../base/addr/index.ts";
import type { Clock, Timer } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import type { FlowFilter, Kernel } from "../../../kernel/index.ts";
import type { BalancerChange, NodeDesired, PublishedPort, ServiceAddress } from "../../../overlay/index.ts";
import { type KernelFailure, problemOf } from "../../../overlay/index.ts";
import { type Ended, isStale, nothingEnded, type RemoteRelease, type Translations } from "./stale-flow.ts";

export const flowLimits = {
  /** Time in which ended containers are collected before their flows are deleted. */
  sweepDelayMs: 1000,
  /** Pause after a search for stale flows, as a multiple of its CPU time. */
  sweepPauseFactor: 4,
  /** Delay after a failed search. */
  sweepRetryMs: 5000,
  /** Interval between two searches of the whole conntrack table. */
  fullSweepMs: 300_000,
  /** Ended addresses, and ended ports, that wait for a search; the oldest are dropped. */
  sweepChangesMax: 16_384,
} as const;

export interface FlowSweeperOptions {
  readonly kernel: Pick<Kernel, "deleteFlows" | "addresses">;
  readonly clock: Clock;
  /** Returns the CPU time so far. Default: that of this thread. */
  readonly cpuMs?: () => number;
  readonly isLeased: (ip: Ip) => boolean;
  /** The ranges that an earlier run has balanced. */
  readonly formerRanges?: readonly Cidr[];
}

/** The work of one sweep. */
interface Sweep {
  readonly ended: Ended;
  /** By their JSON; undefined selects the whole table. */
  filters: Map<string, FlowFilter> | undefined;
}

export class FlowSweeper {
  readonly #options: FlowSweeperOptions;
  readonly #services = new Map<Ip, ServiceAddress>();
  #translations: Translations;
  #published: ReadonlySet<PublishedPort> = new Set();
  #nodeAddresses: readonly Ip[] = [];
  #ranges: readonly Cidr[];
  #pending: Sweep | undefined = { ended: nothingEnded(), filters: undefined };
  #running: { readonly sweep: Sweep; readonly done: Promise<void> } | undefined;
  #next: { readonly dueMs: number; readonly timer: Timer } | undefined;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  /** Set between `start` and `stop`. */
  #fullSweep: Timer | undefined;
  #problem: KernelFailure | undefined;

  constructor(options: FlowSweeperOptions) {
    this.#options = options;
    this.#ranges = options.formerRanges ?? [];
    const services = this.#services;
    this.#translations = { pools: [], masqueraded: [], published: new Map(), serviceRanges: [], services };
  }

  /** The failure of the last sweep. */
  get problem(): KernelFailure | undefined {
    return this.#problem;
  }

  start(): void {
    this.#fullSweep = this.#options.clock.setTimer(flowLimits.fullSweepMs, () => this.start());
    this.#search(undefined);
  }

  /** Ends after the collected work, because the next run does not know all of it. */
  async stop(): Promise<void> {
    const isStarted = this.#fullSweep !== undefined;
    this.#fullSweep?.cancel();
    this.#fullSweep = undefined;
    if (isStarted) await this.flush();
  }

  /** Sweeps without a pause, and resolves when all changes so far are served or a sweep has failed. */
  async flush(): Promise<void> {
    await this.#running?.done;
    await this.#sweep();
  }

  /** Reports a pass of the reconciler. */
  applied({ networks, published = [], self }: NodeDesired, isRulesetReplaced: boolean): void {
    const { fabric = [] } = self;
    this.end(this.#nodeAddresses.filter((ip) => !fabric.includes(ip)));
    this.#nodeAddresses = fabric;
    const before = this.#published;
    this.#published = new Set(published);
    // Most ports are the same objects as before, and need no comparison of their content.
    const byContent = (ports: ReadonlySet<PublishedPort>) =>
      new Map(ports.values().map((port) => [JSON.stringify(port), port]));
    const gone = byContent(before.difference(this.#published));
    const added = byContent(this.#published.difference(before));
    const withdrawn = [...gone].filter(([key]) => !added.has(key)).map(([, port]) => port);
    const opened = [...added].filter(([key]) => !gone.has(key)).map(([, port]) => port);
    this.#translations = {
      ...this.#translations,
      pools: networks.flatMap(({ pools }) => pools),
      masqueraded: networks.flatMap(({ masquerade, pools }) => (masquerade ? pools : [])),
      published: Map.groupBy(published, ({ hostPort }) => hostPort),
    };
    const changed = [...withdrawn, ...opened];
    if (changed.length > 0) append(this.#search(changed.flatMap(portFilters)).ports, withdrawn);
    else if (isRulesetReplaced) this.#search(undefined);
  }

  /** Reports a change of the balancing table. */
  balanced({ ranges, isWhole, removed, services }: BalancerChange): void {
    if (isWhole) this.#services.clear();
    for (const { addresses } of removed) for (const ip of addresses) this.#services.delete(ip);
    // Another program translates the ports that the table passes.
    const own = services.filter(({ outside }) => outside?.kind !== "passed");
    for (const service of own) for (const ip of service.addresses) this.#services.set(ip, service);
    const former = this.#ranges.filter((range) => !ranges.includes(range));
    this.#ranges = ranges;
    this.#translations = { ...this.#translations, serviceRanges: ranges };
    const changed = [...removed, ...services].flatMap(({ addresses }) => addresses);
    const filters = changed.map((destination) => ({ family: familyOf(destination), destination }));
    if (isWhole) append(this.#search(undefined).serviceRanges, former);
    else if (filters.length > 0) this.#search(filters);
  }

  /** Reports addresses of this node that no interface has any more. */
  end(addresses: readonly Ip[]): void {
    if (addresses.length === 0) return;
    const ended = this.#search(addresses.flatMap(addressFilters), flowLimits.sweepDelayMs).addresses;
    for (const ip of addresses) ended.add(ip);
    for (const oldest of ended) if (ended.size > flowLimits.sweepChangesMax) ended.delete(oldest);
  }

  /** Reports ends on other nodes. */
  endRemote(releases: readonly RemoteRelease[]): void {
    if (releases.length === 0) return;
    const filters = releases.flatMap(({ cidr }) =>
      cidr === hostCidr(cidrFirst(cidr)) ? addressFilters(cidrFirst(cidr)) : [{ family: cidrFamily(cidr) }],
    );
    append(this.#search(filters).remote, releases);
  }

  /** Resolves when a new interface can have these addresses without the flows of a previous one. */
  async clear(addresses: readonly Ip[]): Promise<void> {
    const concerns = (sweep: Sweep | undefined) =>
      sweep !== undefined && addresses.some((ip) => hasEnded(sweep.ended, ip));
    if (concerns(this.#running?.sweep)) await this.#running?.done;
    if (concerns(this.#pending)) await this.flush();
    // After a failure the container starts anyway, and a later sweep must not delete its own flows.
    for (const ip of addresses) this.#pending?.ended.addresses.delete(ip);
  }

  /** Adds to the next sweep, and returns its record of what has ended. */
  #search(filters: readonly FlowFilter[] | undefined, delayMs = 0): Ended {
    this.#pending ??= { ended: nothingEnded(), filters: new Map() };
    const sweep = this.#pending;
    for (const filter of filters ?? []) sweep.filters?.set(JSON.stringify(filter), filter);
    if (!filters || (sweep.filters?.size ?? 0) > flowLimits.sweepChangesMax) sweep.filters = undefined;
    this.#schedule(delayMs);
    return sweep.ended;
  }

  #schedule(delayMs: number): void {
    if (!this.#fullSweep || this.#running) return;
    const { clock } = this.#options;
    const nowMs = clock.monotonicMs();
    const dueMs = Math.max(nowMs + delayMs, this.#pausedUntilMs);
    if (this.#next && this.#next.dueMs <= dueMs) return;
    this.#next?.timer.cancel();
    this.#next = {
      dueMs,
      timer: clock.setTimer(dueMs - nowMs, () => detach("end refused flows", this.#sweep())),
    };
  }

  /** Starts the pending sweep, unless another caller has just done so. */
  async #sweep(): Promise<void> {
    this.#next?.timer.cancel();
    this.#next = undefined;
    const sweep = this.#pending;
    if (sweep && !this.#running) {
      this.#pending = undefined;
      const done = this.#run(sweep).finally(() => {
        this.#running = undefined;
        if (this.#pending) this.#schedule(0);
      });
      this.#running = { sweep, done };
    }
    await this.#running?.done;
  }

  async #run({ ended, filters }: Sweep): Promise<void> {
    const { kernel, clock, cpuMs = threadCpuMs, isLeased } = this.#options;
    const startMs = cpuMs();
    try {
      const hostAddresses = new Set((await kernel.addresses()).map(({ ip }) => ip));
      await kernel.deleteFlows(
        // The rules may change during a long sweep.
        (flow) => isStale(flow, { translations: this.#translations, ended, hostAddresses, isLeased }),
        { filters: filters && [...filters.values()] },
      );
      this.#pausedUntilMs = clock.monotonicMs() + (cpuMs() - startMs) * flowLimits.sweepPauseFactor;
      this.#problem = undefined;
    } catch (error) {
      this.#problem = problemOf("tracked flows", error);
      this.#pausedUntilMs = clock.monotonicMs() + flowLimits.sweepRetryMs;
      this.#retry(ended);
    }
  }

  #retry({ addresses, remote, ports, serviceRanges }: Ended): void {
    const next = this.#search(undefined);
    this.end([...addresses]);
    append(next.remote, remote);
    append(next.ports, ports);
    append(next.serviceRanges, serviceRanges);
  }
}

function threadCpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

function hasEnded({ addresses, remote }: Ended, ip: Ip): boolean {
  return addresses.has(ip) || remote.some(({ cidr }) => cidrContains(cidr, ip));
}

function append<T>(list: T[], items: readonly T[]): void {
  for (const item of items) list.push(item);
  list.splice(0, list.length - flowLimits.sweepChangesMax);
}

function addressFilters(ip: Ip): FlowFilter[] {
  const family = familyOf(ip);
  return [
    { family, client: ip },
    { family, server: ip },
  ];
}

function portFilters({ ip, protocol, hostPort: number }: PublishedPort): FlowFilter[] {
  const directions = ["original", "reply"] as const;
  return directions.map((direction) => ({ family: familyOf(ip), port: { direction, protocol, number } }));
}
