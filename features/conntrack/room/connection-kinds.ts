/**
 * The kinds of connections that a node can refuse. Pure. Counting, rules and traces all use these ranges, so a refusal meets
 * only connections like those that were counted.
 *
 * Each network has two kinds: the connections that it opens, and those that outside clients open to it. So the clients of a
 * shared service do not close that service to others, and outside clients do not close a network's own connections.
 *
 * The connections of nodes have no kind. Only a node itself knows its address in the fabric, which may lie in any network
 * that is neither shared nor a tenant's. In such a network, only the blocks and static addresses of this node count as clients.
 */
import { cidrContains, cidrFirst, type Ip, PoolIndex } from "../../../base/addr/index.ts";
import type { FabricNetwork, NodeDesired } from "../../../overlay/index.ts";
import type { CrowdedKind, FabricAddresses } from "../kernel/index.ts";

export interface ConnectionKind extends CrowdedKind {
  readonly id: string;
  /** The kinds that count together have the same owner: those of one tenant and one direction. */
  readonly owner: string;
  readonly network: string;
  readonly tenant?: string | undefined;
}

export type KindSources = Pick<NodeDesired, "self" | "networks" | "remotes">;

export class ConnectionKinds {
  readonly all: readonly ConnectionKind[];
  readonly fabric: FabricAddresses;
  readonly #clients: PoolIndex<ConnectionKind>;
  readonly #servers: PoolIndex<ConnectionKind>;
  readonly #nodes: ReadonlySet<string>;

  constructor({ self, networks, remotes }: KindSources, hostAddresses: readonly Ip[]) {
    const clientsOf = ({ tenant, policy, pools }: FabricNetwork) =>
      tenant !== undefined || policy === "shared"
        ? pools
        : (self.blocks ?? []).filter((cidr) => pools.some((pool) => cidrContains(pool, cidrFirst(cidr))));
    this.all = networks.flatMap((network) => [
      kindOf(network, { direction: "from", ranges: clientsOf(network) }),
      kindOf(network, { direction: "to", ranges: network.pools }),
    ]);
    const index = (wanted: CrowdedKind["direction"]) =>
      new PoolIndex(
        this.all.flatMap((kind) =>
          kind.direction === wanted ? kind.ranges.map((cidr) => [cidr, kind] as const) : [],
        ),
      );
    this.#clients = index("from");
    this.#servers = index("to");
    this.fabric = {
      pools: networks.flatMap(({ pools }) => pools),
      nodes: remotes.flatMap(({ underlay }) => underlay),
    };
    this.#nodes = new Set([...hostAddresses, ...this.fabric.nodes]);
  }

  /** Returns the kind of a connection. `server` is the address after any translation. */
  of(client: string, server: string): ConnectionKind | undefined {
    if (this.#nodes.has(client)) return undefined;
    const isInPools = this.#servers.at(client) !== undefined;
    return isInPools ? this.#clients.at(client) : this.#servers.at(server);
  }
}

function kindOf({ name, tenant }: FabricNetwork, kind: CrowdedKind): ConnectionKind {
  const id = `${kind.direction} network ${name}`;
  const owner = tenant === undefined ? id : `${kind.direction} tenant ${tenant}`;
  return { ...kind, id, owner, network: name, tenant };
}
