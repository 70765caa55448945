/**
 * Connects the routes of the fabric to this node's desired state, mesh and flows.
 *
 * Always holds: WireGuard has a range among a peer's prefixes only while the packet filter guards that range. So a prefix is
 * added after the pass that has loaded its rules, and a route's rules go only after its prefix and its flows.
 *
 * A range that is new to this node is *held* at first: its rules are loaded, but the node's packets keep their own way until the open
 * flows are marked and a gateway is chosen. So neither the route nor the first answers of its gateways end a connection.
 */

import { isDeepStrictEqual } from "node:util";
import type { ComponentStatus } from "../../../api/index.ts";
import { type Cidr, cidrContains, type Ip, rangeWithout } from "../../../base/addr/index.ts";
import { pause, Runner } from "../../../base/clock/index.ts";
import { forEachEvent } from "../../../base/defects/index.ts";
import type { OwnedProblem } from "../../../base/problems/index.ts";
import { type NodeFacts, writeJson } from "../../../daemon/agent/index.ts";
import type { HostUses } from "../../../host/index.ts";
import {
  type AttachedEndpoint,
  coreTables,
  type DesiredExtension,
  type EndpointSpec,
  extensionRulePriority,
  type NodeDesired,
  nftFamily,
} from "../../../overlay/index.ts";
import { routeLimits } from "../limits.ts";
import type { RoutesShare } from "../share.ts";
import { FlowTasks } from "./flow-tasks.ts";
import { FollowedRoutes, type Sources } from "./followed-routes.ts";
import { type HandoverFacts, withHandoverRanges } from "./handover-ranges.ts";
import { HostReader } from "./host-reader.ts";
import { kernelEntries } from "./kernel-entries.ts";
import { type Memory, memoryKey } from "./memory.ts";
import { NodeGateways } from "./node-gateways.ts";
import { arrivalChain, withRouteRules } from "./packet-filter.ts";
import { type RouteOf, routeOf } from "./route-of.ts";
import { hostUsesOf, routesShare, tenantProblemsOf } from "./route-reports.ts";
import { routesRow } from "./routes-row.ts";
import {
  meshPrefixes,
  overlappedPool,
  planRouting,
  type RetiredRoute,
  type Routing,
  usesTunnel,
} from "./routing.ts";
import type { TakenRange } from "./taken-ranges.ts";
import { withRoutedRanges } from "./tenant-ranges.ts";

interface RoutingExtension extends DesiredExtension {
  readonly routing: Routing;
}

export class NodeRoutes {
  readonly #sources: Sources;
  readonly #followed: FollowedRoutes;
  readonly #reader: HostReader;
  readonly #gateways: NodeGateways;
  readonly #tasks: FlowTasks;
  readonly #ending = new AbortController();
  readonly #rounds: Runner;
  readonly #reads: Runner;
  readonly #finisher: Runner;
  #memory: Memory;
  #former: readonly RetiredRoute[];
  #held: ReadonlyMap<Cidr, readonly Cidr[]> = new Map();
  #taken: readonly TakenRange[] = [];
  #desired: RoutingExtension | undefined;
  #applied: RoutingExtension | undefined;
  /** The routes for which the flows were last examined. */
  #swept: unknown;
  #sweptAtMs = 0;

  static async open(sources: Sources, memory: Memory = { chosen: [], specific: [], former: [] }) {
    const { kernel, node } = sources;
    const routes = new NodeRoutes(sources, memory);
    const isRebooted = !(await kernel.rules(4)).some(
      (each) => each.priority === extensionRulePriority.transit,
    );
    const exits = memory.namesSelf ? [] : memory.specific.map(({ range }) => [range, node.name] as const);
    routes.#gateways.probes.resume([...memory.chosen, ...exits], isRebooted);
    await routes.#tasks.flows.resume(memory.passing ?? []);
    routes.#follow();
    routes.#reads.request();
    await routes.#reads.caughtUp();
    routes.#plan();
    // The mesh would otherwise take the ranges from its peers until the first pass.
    const table = await kernel.nftTable(nftFamily, coreTables.packets.name).catch(() => undefined);
    if (JSON.stringify(table ?? []).includes(`"${arrivalChain}"`)) routes.#carry(routes.#desired?.routing);
    return routes;
  }

  private constructor(sources: Sources, memory: Memory) {
    const { kernel, clock, log } = sources;
    const runner = (action: string, pass: () => unknown) =>
      new Runner({ action, clock, pass, retryMs: 1000, onFailure: (error) => log.warn({ error }, action) });
    const followed = new FollowedRoutes(sources);
    this.#sources = sources;
    this.#memory = memory;
    this.#former = memory.former;
    this.#followed = followed;
    this.#reader = new HostReader(sources, followed, memory.specific);
    this.#gateways = new NodeGateways(sources, followed, this.#reader.exits, () => this.#tasks.flows.blocked);
    this.#rounds = runner("probe the gateways of routes", () => this.#round());
    this.#reads = runner("read the host's ways to routed ranges", () => this.#readHost());
    this.#finisher = runner("finish a change of routes", () => this.#finish());
    this.#tasks = new FlowTasks(sources, {
      runner,
      owners: () => ({
        hostAddresses: this.#reader.host.addresses,
        blocks: followed.blocksOf(followed.self),
      }),
      routing: () => this.#routing,
      settled: () => this.#settled(),
      send: (segment) => {
        this.#gateways.probes.send(segment);
        // Without routes, the round closes the socket again.
        this.#rounds.start(routeLimits.gatewayRoundMs);
      },
      report: (losses) => this.#gateways.reportLosses(losses),
      onReview: (busy) => {
        this.#gateways.rejoin(busy);
        if (this.#ending.signal.aborted) return;
        this.#changed();
        if (!isDeepStrictEqual(this.#tasks.flows.passing, this.#memory.passing)) this.#finisher.requestIn(0);
      },
    });
    const events = kernel.events(["link", "address", "route", "rule", "sysctl"], this.#ending.signal);
    forEachEvent("watch the host's ways to routed ranges", events, () => {
      if (followed.involvements.length > 0) this.#reads.requestIn(routeLimits.gatewayRoundMs);
    });
  }

  get ranges(): Cidr[] {
    return this.#followed.records.map(({ range }) => range);
  }

  /** The routing that the kernel has. */
  get #routing(): Routing | undefined {
    return this.#applied?.routing;
  }

  /** True if a route leads containers of this node to the address. */
  leadsTo(ip: Ip): boolean {
    const used = this.#followed.usedNetworks();
    return this.#followed.involvements.some(
      ({ route, networks }) => cidrContains(route.range, ip) && networks.some(({ name }) => used.has(name)),
    );
  }

  /** `source` is undefined for the host itself. */
  routeOf(source: Ip | undefined, destination: Ip): RouteOf | undefined {
    const { records } = this.#followed;
    return routeOf(source, destination, { records, routing: this.#routing, states: this.#gateways.states() });
  }

  extend(state: NodeDesired, { isMember }: NodeFacts): NodeDesired {
    this.#followed.isMember = isMember;
    this.#followed.endpoints = state.endpoints;
    if (this.#follow()) this.#reads.request();
    this.#plan();
    if (!this.#desired) return state;
    return { ...withRoutedRanges(state, this.#desired.routing.routes), extension: this.#desired };
  }

  applied({ extension }: NodeDesired, isRulesetReplaced: boolean): void {
    // While the rules were missing, an exit has let flows begin without masquerading.
    const mayHaveLeaked = isRulesetReplaced && this.#routing?.routes.some(({ role }) => role === "exit");
    if (mayHaveLeaked) this.#swept = undefined;
    if (extension !== this.#applied || isRulesetReplaced) this.#finisher.requestIn(0);
    this.#applied = extension as RoutingExtension | undefined;
    if (extension) this.#rounds.start(0);
  }

  /** Resolves when the kernel has the routes of the endpoint's network, so that its first packet takes them. */
  async admit({ addresses }: EndpointSpec): Promise<void> {
    const { dataplane, clock } = this.#sources;
    if (!this.#followed.expect(addresses)) return;
    const untilMs = clock.monotonicMs() + routeLimits.choiceWaitMs;
    while (this.#isChoosing() && clock.monotonicMs() < untilMs && !this.#ending.signal.aborted)
      await pause(clock, routeLimits.gatewayRoundMs / 10, this.#ending.signal);
    this.#release(() => true);
    if (this.#applied !== this.#desired) await dataplane.reconciler.settled();
  }

  attached(endpoint: AttachedEndpoint, engine: HandoverFacts["engine"]): Promise<AttachedEndpoint> {
    const routes = this.#desired?.routing.routes ?? [];
    return withHandoverRanges(endpoint, { routes, endpoints: this.#followed.endpoints, engine });
  }

  async pending(): Promise<string | undefined> {
    await this.#reads.caughtUp();
    await this.#sources.dataplane.reconciler.settled();
    for (const runner of [this.#tasks.reviewer, this.#finisher]) {
      runner.request();
      await runner.caughtUp();
    }
    const isDone = this.#applied === this.#desired && !this.#routing?.retired.length && !this.#isChoosing();
    return isDone ? undefined : "its routes to outside ranges";
  }

  status(): ComponentStatus[] {
    const { self, records } = this.#followed;
    const ignored = records.flatMap((route) => {
      const pool = overlappedPool(route, this.#sources.dataplane.view);
      return pool ? [[route.range, pool] as const] : [];
    });
    const taken = [...this.#taken, ...this.#tasks.flows.diverted].filter(({ facts }) =>
      this.#routing?.routes.some(({ range }) => range === facts.range),
    );
    const probeProblem = this.#gateways.probes.problem;
    return routesRow({ self, routes: this.#gateways.states(), ignored, probeProblem, taken });
  }

  report(): { readonly routes?: RoutesShare } {
    const states = this.#gateways.states();
    return states.length > 0 ? { routes: routesShare(states, this.#routing, this.#desired?.routing) } : {};
  }

  tenantProblems(): OwnedProblem[] {
    return tenantProblemsOf(
      this.#gateways.states(),
      this.#followed.involvements,
      this.#followed.usedNetworks(),
    );
  }

  hostUses(): Partial<HostUses> {
    return hostUsesOf(this.#routing, this.#reader.exits);
  }

  exitsBlocked(ranges: readonly Cidr[]): void {
    if (this.#tasks.flows.suspect(ranges)) this.#tasks.reviewer.request();
  }

  async close(): Promise<void> {
    this.#ending.abort();
    for (const each of [this.#rounds, this.#reads, this.#finisher, this.#tasks]) await each.close();
    this.#gateways.probes.close();
  }

  #isChoosing(): boolean {
    const { probes } = this.#gateways;
    return this.#held.size > 0 || this.#followed.involvements.some(({ route }) => probes.isDue(route.range));
  }

  /** Reads a new view, and returns true if the routes of this node have changed. */
  #follow(): boolean {
    const change = this.#followed.follow();
    if (change === "nothing") return false;
    this.#gateways.follow();
    const known = this.#former.map(({ range }) => range);
    this.#held = new Map(
      this.#followed.involvements
        .map(({ route: { range } }) => [range, this.#held.get(range) ?? rangeWithout(range, known)] as const)
        .filter(([, parts]) => parts.length > 0),
    );
    return change === "routes";
  }

  /** Returns true if the desired routing has changed. */
  #plan(): boolean {
    const { dataplane, wireguard } = this.#sources;
    const { self, transit, involvements, isMember } = this.#followed;
    const routing = planRouting({
      self,
      view: dataplane.view,
      transit,
      involvements,
      former: this.#former,
      uncaptured: this.#reader.uncaptured(() => this.#gateways.states()),
      isOneSite: isMember && !wireguard.spansNetworks,
      blocked: this.#tasks.flows.blocked,
      host: this.#reader.host,
      held: this.#held,
      wayTo: (range) => this.#reader.exits.wayTo(range),
      gatewayOf: (involvement) => this.#gateways.gatewayOf(involvement),
    });
    if (isDeepStrictEqual(routing, this.#desired?.routing)) return false;
    const { routes = [], retired = [] } = routing ?? {};
    this.#former = [...retired, ...routes.map(({ range, pools }) => ({ range, pools }))];
    this.#desired = routing && {
      routing,
      ranges: routing.routes.filter(usesTunnel).map(({ range }) => range),
      entries: (desired, carry) => kernelEntries(routing, desired, carry),
      table: (objects) => withRouteRules(routing, objects),
    };
    return true;
  }

  #changed(): void {
    if (this.#plan()) this.#sources.dataplane.apply();
    this.#sources.connection.reportChanged();
  }

  #round(): void {
    if (!this.#routing) {
      this.#gateways.probes.close();
      return;
    }
    this.#rounds.requestIn(routeLimits.gatewayRoundMs);
    const before = this.#gateways.states();
    this.#tasks.follow(this.#gateways.round());
    const isUnsaved = !isDeepStrictEqual(this.#gateways.chosen, this.#memory.chosen);
    if (this.#held.size > 0 || isUnsaved) this.#finisher.requestIn(0);
    const after = this.#gateways.states();
    for (const [index, { route, gateway }] of after.entries())
      if (gateway !== before[index]?.gateway)
        this.#sources.log.warn(
          { range: route.range, gateway, previous: before[index]?.gateway },
          "the gateway of a route changed",
        );
    // A WireGuard endpoint moves without notice.
    if (!isDeepStrictEqual(before, after) || this.#followed.capturesHost) this.#changed();
  }

  async #readHost(): Promise<void> {
    const { ways } = this.#reader.host;
    await this.#reader.read();
    if (this.#followed.involvements.length > 0) this.#reads.requestIn(routeLimits.hostReadMs);
    if (!isDeepStrictEqual(ways, this.#reader.host.ways)) this.#tasks.reviewer.requestIn(0);
    if (this.#applied || this.#desired) this.#changed();
    this.#finisher.requestIn(0);
    // A change of the kernel's routes causes another read, so a result from the middle of a pass is left out.
    const applied = this.#applied;
    if (!applied || applied !== this.#desired) return;
    const taken = await this.#reader.findTaken(applied.routing);
    if (applied === this.#desired) this.#taken = taken;
  }

  /** Takes the steps that must follow a pass of the reconciler. */
  async #finish(): Promise<void> {
    const { dataplane, connection } = this.#sources;
    await dataplane.reconciler.settled();
    if (dataplane.reconciler.status.problems.some(({ what }) => what.startsWith("nft table"))) return;
    const applied = this.#applied;
    if (applied !== this.#desired) return;
    this.#carry(applied?.routing);
    connection.reportChanged();
    if (applied) this.#tasks.reviewer.start(0);
    try {
      if (applied) await this.#sweep(applied);
    } finally {
      // A kernel that cannot list its flows must get the route too.
      if (applied === this.#desired) this.#release((range) => !this.#gateways.probes.isDue(range));
    }
    if (applied?.routing.retired.length) await this.#forgetRetired(applied);
    await this.#remember();
  }

  async #settled(): Promise<boolean> {
    await this.#sources.dataplane.reconciler.settled();
    await this.#finisher.settled();
    await this.#sources.wireguard.settled();
    return this.#applied === this.#desired;
  }

  #release(isReady: (range: Cidr) => boolean): void {
    const held = [...this.#held].filter(([range]) => !isReady(range));
    if (held.length === this.#held.size) return;
    this.#held = new Map(held);
    this.#changed();
  }

  async #forgetRetired(applied: RoutingExtension): Promise<void> {
    const { wireguard, clock } = this.#sources;
    const leftMs = this.#sweptAtMs + routeLimits.retiredMs - clock.monotonicMs();
    if (leftMs > 0) return this.#finisher.requestIn(leftMs);
    await wireguard.settled();
    if (applied === this.#desired) this.#former = applied.routing.routes;
    this.#changed();
  }

  #carry(routing: Routing | undefined): void {
    const gateways = routing?.routes.flatMap(({ gateway }) => gateway ?? []) ?? [];
    this.#sources.wireguard.carry({ prefixes: meshPrefixes(routing), wanted: gateways });
  }

  async #sweep(applied: RoutingExtension): Promise<void> {
    const { routing } = applied;
    const translations = [
      routing.own,
      routing.retired,
      routing.routes.map((route) => ({ ...route, gateway: route.gateway !== undefined, isBlocked: false })),
    ];
    if (isDeepStrictEqual(translations, this.#swept)) return;
    const isCurrent = () => applied === this.#desired;
    await this.#tasks.flows.sweep(routing, isCurrent);
    this.#swept = isCurrent() ? translations : undefined;
    this.#sweptAtMs = this.#sources.clock.monotonicMs();
  }

  async #remember(): Promise<void> {
    const memory = {
      chosen: this.#gateways.chosen,
      namesSelf: true,
      passing: this.#tasks.flows.passing,
      specific: this.#reader.exits.specific,
      former: this.#former,
    } as const;
    if (isDeepStrictEqual(memory, this.#memory)) return;
    await writeJson(this.#sources.journal, memoryKey, memory);
    this.#memory = memory;
  }
}
