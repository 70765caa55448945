/** Follows what routes depend on in the host: its addresses, its own ways to the ranges, and the servers that it must keep reaching. */
import { type Cidr, cidrContains, cidrLast, cidrOverlaps, type Ip, isIp } from "../../../base/addr/index.ts";
import { isSocket, splitHostPort } from "../../../control/index.ts";
import { ServerAddresses } from "../../../daemon/agent/index.ts";
import { hostNameServers } from "../../../host/index.ts";
import { Exits } from "./exits.ts";
import type { FollowedRoutes, Sources } from "./followed-routes.ts";
import { type HostWays, readHostWays } from "./host-ways.ts";
import { isUnserved, type RouteState } from "./routes-row.ts";
import type { Routing } from "./routing.ts";
import { findTakenRanges, type TakenRange } from "./taken-ranges.ts";
import { uncapturedRanges } from "./uncaptured.ts";

export class HostReader {
  readonly #sources: Sources;
  readonly #followed: FollowedRoutes;
  readonly #serverAddresses: ServerAddresses;
  #servers: readonly Ip[] = [];
  #nameServers: readonly Ip[] = [];
  readonly exits: Exits;
  host: HostWays = {
    addresses: new Set(),
    subnets: [],
    bridges: { toLans: [], guestSubnets: [] },
    ways: new Map(),
  };

  constructor(sources: Sources, followed: FollowedRoutes, specific: Exits["specific"]) {
    this.#sources = sources;
    this.#followed = followed;
    this.exits = new Exits(specific);
    this.#serverAddresses = new ServerAddresses(
      () => [
        ...sources.connection.fabricServers(),
        ...followed.records.flatMap((each) => each.storeAddresses),
      ],
      sources.clock,
    );
  }

  /** @throws KERNEL_REFUSED */
  async read(): Promise<void> {
    const { involvements, self } = this.#followed;
    const served = involvements.flatMap(({ route, gateways }) => (gateways.includes(self) ? route : []));
    this.host = await readHostWays(
      this.#sources.kernel,
      served.map(({ range }) => range),
    );
    this.exits.follow(served, this.host.ways);
    if (!this.#followed.capturesHost) return;
    this.#nameServers = hostNameServers();
    this.#servers = await this.#serverAddresses.current();
  }

  /** Returns the addresses in the ranges that the host must keep reaching by itself. */
  uncaptured(states: () => readonly RouteState[]): Cidr[] {
    const { dataplane, wireguard } = this.#sources;
    const captured = this.#followed.involvements.filter(({ capturesHost }) => capturesHost);
    if (captured.length === 0) return [];
    return uncapturedRanges({
      view: dataplane.view,
      subnets: this.host.subnets,
      servers: [...this.#servers, ...(this.#needsNameServers(states) ? this.#nameServers : [])],
      paths: wireguard.paths,
    }).filter((cidr) => captured.some(({ route }) => cidrOverlaps(route.range, cidr)));
  }

  /** @throws KERNEL_REFUSED */
  findTaken({ routes }: Routing): Promise<TakenRange[]> {
    const { kernel, dataplane } = this.#sources;
    const followed = this.#followed;
    const { self, involvements, endpoints, isMember } = followed;
    const servesOthers = isMember && routes.some(({ role }) => role !== "client");
    const others = servesOthers ? [...dataplane.view.prefixes.keys()].filter((node) => node !== self) : [];
    return findTakenRanges({
      kernel,
      routes,
      host: this.host,
      hostRanges: involvements.flatMap(({ route, capturesHost, gateways }) =>
        capturesHost && !gateways.includes(self) ? route.range : [],
      ),
      local: endpoints.flatMap(({ addresses }) => addresses),
      remote: others
        .flatMap((node) => dataplane.view.prefixes.get(node) ?? [])
        .map(({ cidr }) => cidrLast(cidr)),
    });
  }

  /** Only a server can renew the lease or name other gateways, so the lookup of its name must not wait for a gateway. */
  #needsNameServers(states: () => readonly RouteState[]): boolean {
    const { connection } = this.#sources;
    const isName = (server: string) => !isSocket(server) && !isIp(splitHostPort(server).host);
    if (connection.client.state.connected || !connection.fabricServers().some(isName)) return false;
    const hasNameServer = ({ route }: RouteState) =>
      this.#nameServers.some((ip) => cidrContains(route.range, ip));
    return !this.#followed.isMember || states().filter(hasNameServer).some(isUnserved);
  }
}
