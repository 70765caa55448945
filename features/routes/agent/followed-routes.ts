/** The routes in the node's view of the fabric, and its part in each. */
import { isDeepStrictEqual } from "node:util";
import { type Cidr, cidrContains, hostCidr, type Ip, isWithin } from "../../../base/addr/index.ts";
import type { ViewHandle } from "../../../control/index.ts";
import {
  type AgentContext,
  type Dataplane,
  exclusivePrefixes,
  type FabricView,
} from "../../../daemon/agent/index.ts";
import type { AttachedEndpoint } from "../../../overlay/index.ts";
import { routesKey } from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";
import type { NodeWireguard } from "../../wireguard/node-wireguard.ts";
import { type RouteRecord, readRoutes } from "../route.ts";
import { type TransitAddress, transitAddresses } from "../transit-addresses.ts";
import { type Involvement, involvementsOf } from "./routing.ts";

export interface Sources extends Pick<AgentContext, "kernel" | "clock" | "log"> {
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

const exclusive = new WeakMap<FabricView, (node: string) => Cidr[]>();

export class FollowedRoutes {
  readonly #sources: Sources;
  readonly self: string;
  #view: FabricView | undefined;
  /** The networks in which a container starts before the view has its block. */
  readonly #expected = new Set<string>();
  records: readonly RouteRecord[] = [];
  transit: ReadonlyMap<string, TransitAddress> = new Map();
  involvements: readonly Involvement[] = [];
  isMember = true;
  endpoints: readonly AttachedEndpoint[] = [];

  constructor(sources: Sources) {
    this.#sources = sources;
    this.self = sources.node.name;
  }

  get isRelay(): boolean {
    return this.involvements.some(({ isRelay }) => isRelay);
  }

  get capturesHost(): boolean {
    return this.involvements.some(({ capturesHost }) => capturesHost);
  }

  /** Reads a new view, and returns what has changed. `routes`: those of this node. */
  follow(): "nothing" | "view" | "routes" {
    const { dataplane, connection } = this.#sources;
    const { view } = dataplane;
    if (view === this.#view) return "nothing";
    this.#view = view;
    this.records = readRoutes(connection.fabric.items.get(routesKey));
    this.transit = transitAddresses(view.nodes.values());
    const routes = () => this.involvements.map(({ route }) => route);
    const before = routes();
    this.involvements = involvementsOf(this.self, this.records, view, this.usedNetworks());
    for (const { network } of view.prefixes.get(this.self) ?? []) this.#expected.delete(network);
    return isDeepStrictEqual(before, routes()) ? "view" : "routes";
  }

  /** Takes part in the routes of a new container's network. Returns false if it has none. */
  expect(addresses: readonly Ip[]): boolean {
    const { dataplane } = this.#sources;
    const isOwn = ({ cidr }: { readonly cidr: Cidr }) => addresses.some((ip) => cidrContains(cidr, ip));
    const named = new Set(this.records.flatMap(({ networks }) => networks.map(({ name }) => name)));
    const network = dataplane.view.networks
      .values()
      .find(({ name, pools }) => named.has(name) && pools.some(isOwn));
    if (network && !this.usedNetworks().has(network.name)) {
      this.#expected.add(network.name);
      this.#view = undefined;
      dataplane.apply();
    }
    return network !== undefined;
  }

  /** Leaves out the static addresses of other nodes, whose containers may use another gateway. */
  blocksOf(node: string): Cidr[] {
    return exclusive.getOrInsertComputed(this.#sources.dataplane.view, exclusivePrefixes)(node);
  }

  /** Returns the addresses from which the containers and the host of a node reach a gateway. */
  clientsOf(node: string): Cidr[] {
    return [...this.blocksOf(node), ...Object.values(this.transit.get(node) ?? {}).map(hostCidr)];
  }

  nodeOf(client: Ip): string | undefined {
    return this.transit.keys().find((node) => isWithin(this.clientsOf(node), client));
  }

  usedNetworks(): ReadonlySet<string> {
    const blocks = this.#sources.dataplane.view.prefixes.get(this.self) ?? [];
    return new Set([...blocks.map(({ network }) => network), ...this.#expected]);
  }
}
