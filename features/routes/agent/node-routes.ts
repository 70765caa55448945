/**
 * Connects the routes of the fabric to this node's desired state, mesh and flows.
 *
 * Always holds: WireGuard has a range among a peer's prefixes only while the packet filter guards that range. So a prefix is
 * added after the pass that has loaded its rules, and a route's rules go only after its prefix and its flows.
 */

import { isDeepStrictEqual } from "node:util";
import type { ComponentStatus } from "../../../api/index.ts";
import {
  type Cidr,
  cidrContains,
  cidrFamily,
  cidrOverlaps,
  type Ip,
  isIp,
} from "../../../base/addr/index.ts";
import { Runner } from "../../../base/clock/index.ts";
import { forEachEvent } from "../../../base/defects/index.ts";
import type { OwnedProblem } from "../../../base/problems/index.ts";
import { tenantOfNetwork } from "../../../base/tenancy/index.ts";
import { isSocket, splitHostPort, type ViewHandle } from "../../../control/index.ts";
import {
  type AgentContext,
  type Dataplane,
  type FabricView,
  type NodeFacts,
  ServerAddresses,
  writeJson,
} from "../../../daemon/agent/index.ts";
import { type HostUses, hostNameServers } from "../../../host/index.ts";
import {
  backendOf,
  coreTables,
  type DesiredExtension,
  type EndpointSpec,
  type NodeDesired,
  nftFamily,
} from "../../../overlay/index.ts";
import { routesKey } from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";
import type { NodeWireguard } from "../../wireguard/node-wireguard.ts";
import { routeLimits } from "../limits.ts";
import { type RouteRecord, readRoutes } from "../route.ts";
import type { RoutesShare } from "../share.ts";
import { type TransitAddress, transitAddresses, transitRanges } from "../transit-addresses.ts";
import { Exits } from "./exits.ts";
import { GatewayProbes } from "./gateway-probes.ts";
import { type HostWays, readHostWays } from "./host-ways.ts";
import { kernelEntries } from "./kernel-entries.ts";
import { type Memory, memoryKey } from "./memory.ts";
import { arrivalChain, withRouteRules } from "./packet-filter.ts";
import { type RouteOf, routeOf } from "./route-of.ts";
import { isUnserved, type RouteState, routesRow } from "./routes-row.ts";
import {
  type Involvement,
  involvementsOf,
  meshPrefixes,
  overlappedPool,
  planRouting,
  type RetiredRoute,
  type Routing,
} from "./routing.ts";
import { isStaleFlow } from "./stale-flows.ts";
import { withRoutedRanges } from "./tenant-ranges.ts";
import { uncapturedRanges } from "./uncaptured.ts";

interface Sources extends Pick<AgentContext, "kernel" | "clock" | "log"> {
  readonly node: { readonly name: string };
  readonly journal: Store;
  readonly connection: {
    readonly fabric: ViewHandle;
    readonly client: { readonly state: { readonly connected: boolean } };
    fabricServers(): readonly string[];
    reportChanged(): void;
  };
  readonly dataplane: Dataplane;
  readonly wireguard: NodeWireguard;
}

interface RoutingExtension extends DesiredExtension {
  readonly routing: Routing;
}

export class NodeRoutes {
  readonly #sources: Sources;
  readonly #self: string;
  readonly #probes: GatewayProbes;
  readonly #exits: Exits;
  readonly #serverAddresses: ServerAddresses;
  readonly #ending = new AbortController();
  readonly #rounds: Runner;
  readonly #hostReader: Runner;
  readonly #finisher: Runner;
  #memory: Memory;
  #view: FabricView | undefined;
  #records: readonly RouteRecord[] = [];
  #transit: ReadonlyMap<string, TransitAddress> = new Map();
  /** The networks in which a container starts before the view has its block. */
  readonly #expected = new Set<string>();
  #involvements: readonly Involvement[] = [];
  #host: HostWays = {
    addresses: new Set(),
    subnets: [],
    bridges: { toLans: [], guestSubnets: [] },
    ways: new Map(),
  };
  #servers: readonly Ip[] = [];
  #nameServers: readonly Ip[] = [];
  #blocked: readonly Cidr[] = [];
  #isMember = true;
  #former: readonly RetiredRoute[];
  #desired: RoutingExtension | undefined;
  #applied: RoutingExtension | undefined;
  /** The routes for which the flows were last examined. */
  #swept: unknown;
  #sweptAtMs = 0;

  static async open(sources: Sources, memory: Memory | undefined): Promise<NodeRoutes> {
    const routes = new NodeRoutes(sources, memory ?? { chosen: [], specific: [], former: [] });
    routes.#follow();
    routes.#hostReader.request();
    await routes.#hostReader.caughtUp();
    routes.#plan();
    // The mesh would otherwise take the ranges from its peers until the first pass.
    const table = await sources.kernel.nftTable(nftFamily, coreTables.packets.name).catch(() => undefined);
    if (JSON.stringify(table ?? []).includes(`"${arrivalChain}"`)) routes.#carry(routes.#desired?.routing);
    return routes;
  }

  private constructor(sources: Sources, memory: Memory) {
    const { kernel, clock, log, connection } = sources;
    this.#sources = sources;
    this.#self = sources.node.name;
    this.#memory = memory;
    this.#former = memory.former;
    this.#probes = new GatewayProbes(kernel, memory.chosen);
    this.#exits = new Exits(memory.specific);
    this.#serverAddresses = new ServerAddresses(
      () => [...connection.fabricServers(), ...this.#records.flatMap((route) => route.storeAddresses)],
      clock,
    );
    const runner = (action: string, pass: () => unknown) =>
      new Runner({ action, clock, pass, retryMs: 1000, onFailure: (error) => log.warn({ error }, action) });
    this.#rounds = runner("probe the gateways of routes", () => this.#round());
    this.#hostReader = runner("read the host's ways to routed ranges", () => this.#readHost());
    this.#finisher = runner("finish a change of routes", () => this.#finish());
    const events = kernel.events(["link", "address", "route", "sysctl"], this.#ending.signal);
    forEachEvent("watch the host's ways to routed ranges", events, () => {
      if (this.#involvements.length > 0) this.#hostReader.requestIn(routeLimits.gatewayRoundMs);
    });
  }

  get ranges(): Cidr[] {
    return this.#records.map(({ range }) => range);
  }

  /** The routing that the kernel has. */
  get #routing(): Routing | undefined {
    return this.#applied?.routing;
  }

  /** True if a route leads containers of this node to the address. */
  leadsTo(ip: Ip): boolean {
    const used = this.#usedNetworks();
    return this.#involvements.some(
      ({ route, networks }) => cidrContains(route.range, ip) && networks.some(({ name }) => used.has(name)),
    );
  }

  /** `source` is undefined for the host itself. */
  routeOf(source: Ip | undefined, destination: Ip): RouteOf | undefined {
    return routeOf(source, destination, {
      records: this.#records,
      routing: this.#routing,
      states: this.#states(),
    });
  }

  extend(state: NodeDesired, { isMember }: NodeFacts): NodeDesired {
    this.#isMember = isMember;
    if (this.#follow()) this.#hostReader.request();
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
    const { dataplane } = this.#sources;
    const isOwn = ({ cidr }: { readonly cidr: Cidr }) => addresses.some((ip) => cidrContains(cidr, ip));
    const named = new Set(this.#records.flatMap(({ networks }) => networks.map(({ name }) => name)));
    const network = dataplane.view.networks
      .values()
      .find(({ name, pools }) => named.has(name) && pools.some(isOwn));
    if (!network) return;
    if (!this.#usedNetworks().has(network.name)) {
      this.#expected.add(network.name);
      this.#view = undefined;
      dataplane.apply();
    }
    if (this.#applied !== this.#desired) await dataplane.reconciler.settled();
  }

  async pending(): Promise<string | undefined> {
    await this.#hostReader.caughtUp();
    await this.#sources.dataplane.reconciler.settled();
    this.#finisher.request();
    await this.#finisher.caughtUp();
    const isDone = this.#applied === this.#desired && !this.#routing?.retired.length;
    return isDone ? undefined : "its routes to outside ranges";
  }

  #states(): RouteState[] {
    return this.#involvements.map((involvement) => {
      const { route, gateways } = involvement;
      const way = gateways.includes(this.#self) ? this.#exits.wayTo(route.range) : undefined;
      // A node without a lease reaches no other, and says so in another row.
      const silent = this.#isMember ? (this.#probes.choices.get(route.range)?.failed ?? []) : [];
      const hasFailed = (name: string) =>
        !gateways.includes(name) ||
        silent.includes(name) ||
        (name === this.#self && way?.problem !== undefined);
      return { route, gateway: this.#gatewayOf(involvement), failed: route.via.filter(hasFailed), way };
    });
  }

  status(): ComponentStatus[] {
    const { view } = this.#sources.dataplane;
    const ignored = this.#records.flatMap((route) => {
      const pool = overlappedPool(route, view);
      return pool ? [[route.range, pool] as const] : [];
    });
    return routesRow({
      self: this.#self,
      routes: this.#states(),
      ignored,
      probeProblem: this.#probes.problem,
    });
  }

  report(): { readonly routes?: RoutesShare } {
    const states = this.#states();
    const exits = states.flatMap(({ route: { range, changedAtMs }, way }): RoutesShare["exits"] => {
      const routeIn = (extension?: RoutingExtension) =>
        extension?.routing.routes.find((each) => each.range === range);
      if (!way || !isDeepStrictEqual(routeIn(this.#applied), routeIn(this.#desired))) return [];
      if (way.problem !== undefined) return [{ range, changedAtMs, problem: way.problem }];
      const { link, source, isDefaultRoute, parts } = way;
      const furtherSources = [...new Set(parts.flatMap((part) => part.source ?? []))].filter(
        (each) => each !== source,
      );
      const isBlocked = routeIn(this.#applied)?.isBlocked;
      return [{ range, changedAtMs, link, source, isDefaultRoute, furtherSources, isBlocked }];
    });
    const unserved = states.filter(isUnserved).map(({ route }) => route.range);
    return states.length > 0 ? { routes: { exits, unserved } } : {};
  }

  tenantProblems(): OwnedProblem[] {
    const used = this.#usedNetworks();
    const unserved = new Set(
      this.#states()
        .filter(isUnserved)
        .map(({ route }) => route),
    );
    return this.#involvements.flatMap(({ route, networks }) =>
      networks
        .filter(({ name }) => unserved.has(route) && used.has(name))
        .map((network) => ({
          tenant: tenantOfNetwork(network),
          code: "route-without-gateway",
          entry: route.range,
        })),
    );
  }

  hostUses(): Partial<HostUses> {
    const routeExits = (this.#routing?.routes ?? []).flatMap(({ range, pools }) => {
      const way = this.#exits.wayTo(range);
      const client = pools[0] ?? transitRanges[cidrFamily(range)];
      if (!way || way.problem !== undefined || way.link === "lo") return [];
      const links = new Set([way.link, ...way.parts.map(({ link }) => link)]);
      return [...links].map((link) => ({ range, link, client }));
    });
    return routeExits.length > 0 ? { routeExits } : {};
  }

  exitsBlocked(ranges: readonly Cidr[]): void {
    if (isDeepStrictEqual(ranges, this.#blocked)) return;
    this.#blocked = ranges;
    this.#changed();
  }

  async close(): Promise<void> {
    this.#ending.abort();
    for (const runner of [this.#rounds, this.#hostReader, this.#finisher]) await runner.close();
    this.#probes.close();
  }

  /** Reads a new view, and returns true if the routes of this node have changed. */
  #follow(): boolean {
    const { dataplane, connection } = this.#sources;
    const { view } = dataplane;
    if (view === this.#view) return false;
    this.#view = view;
    this.#records = readRoutes(connection.fabric.items.get(routesKey));
    this.#transit = transitAddresses(view.nodes.values());
    const before = this.#involvements.map(({ route }) => route);
    this.#involvements = involvementsOf(this.#self, this.#records, view, this.#usedNetworks());
    for (const { network } of view.prefixes.get(this.#self) ?? []) this.#expected.delete(network);
    this.#probes.follow(
      this.#involvements.map(({ route, gateways }) => [
        route.range,
        gateways.filter((name) => name !== this.#self),
      ]),
    );
    return !isDeepStrictEqual(
      before,
      this.#involvements.map(({ route }) => route),
    );
  }

  #usedNetworks(): ReadonlySet<string> {
    const blocks = this.#sources.dataplane.view.prefixes.get(this.#self) ?? [];
    return new Set([...blocks.map(({ network }) => network), ...this.#expected]);
  }

  /** Returns true if the desired routing has changed. */
  #plan(): boolean {
    const { dataplane, wireguard } = this.#sources;
    const { view } = dataplane;
    const captured = this.#involvements.filter(({ capturesHost }) => capturesHost);
    const needs = {
      view,
      subnets: this.#host.subnets,
      servers: [
        ...this.#servers,
        ...(captured.length > 0 && this.#needsNameServers() ? this.#nameServers : []),
      ],
      paths: captured.length > 0 ? wireguard.paths : [],
    };
    const isInRange = (cidr: Cidr) => captured.some(({ route }) => cidrOverlaps(route.range, cidr));
    const routing = planRouting({
      self: this.#self,
      view,
      transit: this.#transit,
      involvements: this.#involvements,
      former: this.#former,
      uncaptured: captured.length > 0 ? uncapturedRanges(needs).filter(isInRange) : [],
      isOneSite: this.#isMember && !wireguard.spansNetworks,
      blocked: this.#blocked,
      host: this.#host,
      wayTo: (range) => this.#exits.wayTo(range),
      gatewayOf: (involvement) => this.#gatewayOf(involvement),
    });
    if (isDeepStrictEqual(routing, this.#desired?.routing)) return false;
    const { routes = [], retired = [] } = routing ?? {};
    this.#former = [...retired, ...routes.map(({ range, pools }) => ({ range, pools }))];
    this.#desired = routing && {
      routing,
      ranges: routing.routes.flatMap(({ range, role }) => (role === "exit" ? [] : range)),
      entries: (desired, carry) => kernelEntries(routing, desired, carry),
      table: (objects) => withRouteRules(routing, objects),
    };
    return true;
  }

  /** Only a server can renew the lease or name other gateways, so the lookup of its name must not wait for a gateway. */
  #needsNameServers(): boolean {
    const { connection } = this.#sources;
    const isName = (server: string) => !isSocket(server) && !isIp(splitHostPort(server).host);
    if (connection.client.state.connected || !connection.fabricServers().some(isName)) return false;
    const hasNameServer = ({ route }: RouteState) =>
      this.#nameServers.some((ip) => cidrContains(route.range, ip));
    return !this.#isMember || this.#states().filter(hasNameServer).some(isUnserved);
  }

  /** The gateway's agent answers the probes of the mesh, so only an answer through VXLAN shows that WireGuard is at fault. */
  #lacksWireguard(range: Cidr, gateway: string): boolean {
    const { wireguard, clock } = this.#sources;
    const path = wireguard.pathTo(gateway);
    if (path?.wireguard.way !== "silent" || path.way === "silent") return false;
    const { history, sinceMs } = path.wireguard;
    if (history.length === 0 && clock.wallMs() - sinceMs < routeLimits.firstHandshakeMs) return false;
    const used = this.#usedNetworks();
    const { networks = [], isRelay } = this.#involvements.find(({ route }) => route.range === range) ?? {};
    return networks.some((network) => (isRelay || used.has(network.name)) && backendOf(network)?.encrypts);
  }

  /** A gateway without an exit uses only another that answers, so two of them never send a packet in a circle. */
  #gatewayOf({ route: { range }, gateways, isRelay }: Involvement): string | undefined {
    const choice = this.#probes.choices.get(range);
    if (!gateways.includes(this.#self)) return choice?.chosen;
    const way = this.#exits.wayTo(range);
    // The clients behind a relay cannot pass it over, so it does that for them.
    const yields = isRelay && this.#blocked.includes(range) && choice?.isSound;
    if (way && way.problem === undefined && !yields) return this.#self;
    return choice?.isConfirmed ? choice.chosen : undefined;
  }

  async #round(): Promise<void> {
    const own = this.#routing?.own[4];
    if (!own) return this.#probes.close();
    this.#rounds.requestIn(routeLimits.gatewayRoundMs);
    const before = this.#states();
    this.#probes.round(
      own,
      (gateway) => this.#transit.get(gateway)?.[4],
      (range, gateway) => this.#lacksWireguard(range, gateway),
    );
    const after = this.#states();
    for (const [index, { route, gateway }] of after.entries())
      if (gateway !== before[index]?.gateway)
        this.#sources.log.warn(
          { range: route.range, gateway, previous: before[index]?.gateway },
          "the gateway of a route changed",
        );
    // A WireGuard endpoint moves without notice.
    const mayDiffer =
      !isDeepStrictEqual(before, after) || this.#involvements.some(({ capturesHost }) => capturesHost);
    if (mayDiffer) this.#changed();
  }

  async #readHost(): Promise<void> {
    const served = this.#involvements
      .filter(({ gateways }) => gateways.includes(this.#self))
      .map(({ route }) => route);
    this.#host = await readHostWays(
      this.#sources.kernel,
      served.map(({ range }) => range),
    );
    this.#exits.follow(served, this.#host.ways);
    if (this.#involvements.some(({ capturesHost }) => capturesHost)) {
      this.#nameServers = hostNameServers();
      this.#servers = await this.#serverAddresses.current();
    }
    if (this.#involvements.length > 0) this.#hostReader.requestIn(routeLimits.hostReadMs);
    if (this.#applied || this.#desired) this.#changed();
    this.#finisher.requestIn(0);
  }

  #changed(): void {
    if (this.#plan()) this.#sources.dataplane.apply();
    this.#sources.connection.reportChanged();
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
    if (applied) await this.#endStaleFlows(applied.routing);
    if (applied?.routing.retired.length) await this.#forgetRetired(applied);
    await this.#remember();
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

  async #endStaleFlows(routing: Routing): Promise<void> {
    const { kernel, dataplane, clock } = this.#sources;
    const translations = [
      routing.own,
      routing.retired,
      routing.routes.map((route) => ({ ...route, gateway: "", isBlocked: false })),
    ];
    if (isDeepStrictEqual(translations, this.#swept)) return;
    const blocks = (dataplane.view.prefixes.get(this.#self) ?? []).map(({ cidr }) => cidr);
    await kernel.deleteFlows((flow) =>
      isStaleFlow(flow, routing, { hostAddresses: this.#host.addresses, blocks }),
    );
    this.#swept = translations;
    this.#sweptAtMs = clock.monotonicMs();
  }

  async #remember(): Promise<void> {
    const chosen = [...this.#probes.choices].flatMap(([range, { chosen: gateway }]) =>
      gateway ? [[range, gateway] as const] : [],
    );
    const memory = { chosen, specific: this.#exits.specific, former: this.#former };
    if (isDeepStrictEqual(memory, this.#memory)) return;
    await writeJson(this.#sources.journal, memoryKey, memory);
    this.#memory = memory;
  }
}
