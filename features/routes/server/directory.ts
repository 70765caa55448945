/** The routes in the store, and what the nodes report about them. Runs on servers. */
import { isDeepStrictEqual } from "node:util";
import type { ComponentStatus } from "../../../api/index.ts";
import { type Cidr, cidrContains, isIp, parseIp, rangeCidrs } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { parseJson, shellWord } from "../../../base/text/index.ts";
import type { NodeReports } from "../../../daemon/server/index.ts";
import type { NetworkRecord } from "../../../ipam/index.ts";
import { containerNameKind, fabricNodeName, type RegistryReads, routesKey } from "../../../registry/index.ts";
import { putRecord, readKeys, type Store, type StoreItem, update } from "../../../store/index.ts";
import { type KnownNetwork, type RouteRecord, type RouteSpec, readRoutes, specOf } from "../route.ts";
import { shareShape } from "../share.ts";
import { checkRoute, defineRoute, parseRange, type RoutedNetwork, type RouteInput } from "./check-route.ts";
import { routeRows } from "./route-rows.ts";
import { type ShownRoute, showRoute } from "./shown-route.ts";

export interface DirectorySources {
  readonly store: Store;
  readonly storeAddresses: () => readonly string[];
  readonly clock: Pick<Clock, "wallMs">;
  readonly registry: RegistryReads;
  readonly reports: Pick<NodeReports, "share">;
  readonly networks: () => Promise<readonly NetworkRecord[]>;
}

const attemptsMax = 8;

export class RouteDirectory {
  readonly #sources: DirectorySources;

  constructor(sources: DirectorySources) {
    this.#sources = sources;
  }

  async list(): Promise<ShownRoute[]> {
    const networks = await this.#sources.networks();
    return (await this.#read()).map((route) => this.#show(route, networks));
  }

  async specs(): Promise<RouteSpec[]> {
    const networks = await this.#sources.networks();
    return (await this.#read()).map((route) => specOf(route, networks));
  }

  /** @throws ROUTE_INVALID, ROUTE_NOT_FOUND */
  async get(text: string): Promise<ShownRoute> {
    const range = parseRange(text);
    const found = (await this.list()).find((route) => route.range === range);
    if (!found) throw notFound("show", range);
    return found;
  }

  /** @throws ROUTE_INVALID */
  define(input: RouteInput): RouteSpec {
    return defineRoute(input, (node) => fabricNodeName(this.#sources.registry, node));
  }

  /** @throws ROUTE_INVALID, ROUTE_EXISTS, ROUTE_LIMIT */
  check(
    route: RouteSpec,
    networks: readonly RoutedNetwork[],
    routes: readonly RouteSpec[],
    keptGateways: readonly string[] = [],
  ): void {
    const { registry } = this.#sources;
    checkRoute(route, {
      networks,
      keptGateways,
      routes: routes.filter(({ range }) => range !== route.range),
      serviceRanges: registry.serviceRanges,
      publicRanges: registry.publicAddresses.ranges.flatMap(rangeCidrs),
      node: (name) => registry.node(name),
    });
  }

  /** @throws the errors of `check` */
  add(input: RouteInput): Promise<ShownRoute> {
    const route = this.define(input);
    return this.#write(route.range, (current) => {
      if (!current) return route;
      throw new FabricError("ROUTE_EXISTS", `add route ${route.range}: it exists already`, {
        fix: `change it with \`heddle route update ${shellWord(route.range)}\``,
      });
    });
  }

  /**
   * Replaces the given fields. `via` names the nodes that have these names now, and an unchanged `via` accepts their ways.
   * @throws ROUTE_NOT_FOUND, and the errors of `check`
   */
  update(text: string, change: Partial<Omit<RouteInput, "range">>): Promise<ShownRoute> {
    const range = parseRange(text);
    const decide = (current: RouteSpec | undefined) => {
      if (!current) throw notFound("update", range);
      return this.define({ ...current, ...change });
    };
    return this.#write(range, decide, change.via !== undefined);
  }

  /** Creates or changes a route of a declaration. @throws the errors of `check` */
  put(route: RouteSpec): Promise<ShownRoute> {
    return this.#write(route.range, () => route);
  }

  /** @throws ROUTE_INVALID, ROUTE_NOT_FOUND */
  async remove(text: string): Promise<void> {
    const range = parseRange(text);
    await update(this.#sources.store, routesKey, contention(range), (item) => {
      const routes = decode(item);
      const rest = routes.filter((route) => route.range !== range);
      if (rest.length === routes.length) throw notFound("remove", range);
      // Without the key, no process loads this feature.
      const write =
        rest.length > 0 ? putRecord(routesKey, rest) : ({ op: "delete", key: routesKey } as const);
      return { writes: [write] };
    });
  }

  /** Takes the JSON of the record, because the status must not wait for the store. */
  status(json: string | undefined): ComponentStatus[] {
    const { registry } = this.#sources;
    const { networks } = registry.tenancy;
    const routes = readRoutes(json && parseJson(json)).map((route) => this.#show(route, networks));
    return routeRows(routes, {
      networks: networks.map(({ name }) => name),
      hasLiveNodes: registry.nodes().some(({ name }) => registry.isLive(name)),
      servicesIn: (range) => this.#servicesIn(parseRange(range)),
    });
  }

  #servicesIn(range: Cidr): string[] {
    const { registry } = this.#sources;
    const isInRange = (address: string) => isIp(address) && cidrContains(range, parseIp(address));
    return [...registry.serviceNames().keys()].filter((name) =>
      registry
        .service(name)
        .some(
          ({ node, service }) =>
            service.kind !== containerNameKind && isInRange(service.address || node.address),
        ),
    );
  }

  async #write(
    range: Cidr,
    decide: (current: RouteSpec | undefined) => RouteSpec,
    namesGateways = false,
  ): Promise<ShownRoute> {
    const { store, clock, registry } = this.#sources;
    const { record, networks } = await update(store, routesKey, contention(range), async (item) => {
      const networks = await this.#sources.networks();
      const routes = decode(item);
      const current = routes.find((each) => each.range === range);
      const before = current && specOf(current, networks);
      const route = decide(before);
      const specs = routes.map((each) => specOf(each, networks));
      const keptGateways = namesGateways ? [] : (current?.via ?? []);
      this.check(route, networks, specs, keptGateways);
      const changedAtMs = Math.max(clock.wallMs(), (current?.changedAtMs ?? 0) + 1);
      const acceptsWays = !current || (namesGateways && isDeepStrictEqual(route.via, current.via));
      const record: RouteRecord = {
        ...route,
        networks: networks
          .filter(({ name }) => route.networks.includes(name))
          .map(({ name, createdAtMs }) => ({ name, createdAtMs })),
        viaIds: route.via.map(
          (name) => current?.viaIds[keptGateways.indexOf(name)] ?? registry.node(name)?.id ?? "",
        ),
        storeAddresses: route.nodes ? this.#sources.storeAddresses() : [],
        changedAtMs,
        waysAcceptedAtMs: acceptsWays ? changedAtMs : current.waysAcceptedAtMs,
      };
      const all = [...routes.filter((each) => each !== current), record];
      const sorted = all.toSorted((a, b) => (a.range < b.range ? -1 : 1));
      return { writes: [putRecord(routesKey, sorted)], record, networks };
    });
    return this.#show(record, networks);
  }

  async #read(): Promise<RouteRecord[]> {
    const [item] = await readKeys(this.#sources.store, [routesKey]);
    return decode(item);
  }

  #show(route: RouteRecord, networks: readonly KnownNetwork[]): ShownRoute {
    const { registry } = this.#sources;
    return showRoute(route, networks, { registry, shareOf: (node) => this.#shareOf(node) });
  }

  #shareOf(node: string) {
    const share = this.#sources.reports.share(node, "routes", shareShape);
    return share?.isCurrent ? share.value : undefined;
  }
}

function decode(item: StoreItem | undefined): RouteRecord[] {
  return readRoutes(item && parseJson(item.value));
}

function contention(range: Cidr) {
  const error = () =>
    new FabricError("ROUTE_EXISTS", `write route ${range}: other requests keep changing the routes; retry`);
  return { attemptsMax, error };
}

function notFound(verb: string, range: Cidr): FabricError {
  return new FabricError("ROUTE_NOT_FOUND", `${verb} route ${range}: no route has exactly this range`, {
    fix: "see `heddle route ls`",
  });
}
