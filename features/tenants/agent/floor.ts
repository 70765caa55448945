/** Derives the addresses of the fabric's machines, and what tenants may reach at them, from a node's views. Pure. */
import { cidrContains, type Ip, isIp, isLoopback, parseIp } from "../../../base/addr/index.ts";
import { tenantOfNetwork } from "../../../base/tenancy/index.ts";
import type { FabricView } from "../../../daemon/agent/index.ts";
import type { PublishedPort, TenantFloor } from "../../../overlay/index.ts";
import type { Openings } from "../../../registry/index.ts";

export const floorLimits = {
  /** Time for which the first container of a tenant waits for the further addresses of the other nodes. */
  machinesWaitMs: 5000,
  /** Published ports of one other node that a node translates for its tenants; each family counts, and further ones are refused. */
  remotePortsMax: 4096,
} as const;

export interface FloorSources {
  readonly self: string;
  readonly ownApi: TenantFloor["ownApi"];
  readonly view: Pick<FabricView, "nodes" | "networks" | "prefixes">;
  /** The further addresses of each node's host. */
  readonly hosts: ReadonlyMap<string, readonly Ip[]>;
  readonly openings: ReadonlyMap<string, Openings>;
  readonly servers: readonly Ip[];
}

/** A server without an agent publishes no port. */
const defaultApiPort = 8501;

export function floorOf({ self, ownApi, view, hosts, openings, servers }: FloorSources): TenantFloor {
  const nodes = [...view.nodes.values()]
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
    .flatMap(({ name, address, fabric }) => {
      if (!fabric) return [];
      const further = hosts.get(name) ?? [];
      const all = [address, ...fabric.underlay, fabric.wireguard?.publicAddress?.ip ?? "", ...further];
      const addresses = [...new Set(all.flatMap((text) => (isIp(text) ? parseIp(text) : [])))];
      const { api, ports = [] } = openings.get(name) ?? {};
      return { node: name, addresses, api, ports };
    });
  const uses = Map.groupBy(
    nodes.flatMap(({ addresses }) => addresses),
    (ip) => ip,
  );
  // An address such as that of docker0 is on many nodes, and leads to none of them.
  const isUnique = (ip: Ip) => uses.get(ip)?.length === 1;
  const onlyServers = servers.filter((ip) => !uses.has(ip) && !isLoopback(ip));
  const isUseful = usefulPorts(self, view);
  return {
    machines: [...uses.keys(), ...onlyServers],
    apis: [
      ...nodes.flatMap(({ addresses, api }) =>
        addresses.flatMap((ip) =>
          api && isUnique(ip) && (api.ip ?? ip) === ip ? { ip, port: api.port } : [],
        ),
      ),
      ...onlyServers.map((ip) => ({ ip, port: ownApi?.port ?? defaultApiPort })),
    ],
    ...(ownApi && { ownApi }),
    remotePorts: nodes.flatMap(({ node, addresses, ports: all }) => {
      const ports = node === self ? [] : all.filter(isUseful).slice(0, floorLimits.remotePortsMax);
      return ports.length > 0 ? { node, addresses: addresses.filter(isUnique), ports } : [];
    }),
  };
}

/** A node needs only the ports of the tenants for which it holds addresses. An internal network accepts no such connection. */
function usefulPorts(self: string, { networks, prefixes }: FloorSources["view"]) {
  const local = new Set(
    (prefixes.get(self) ?? []).map(({ network }) => tenantOfNetwork(networks.get(network))),
  );
  local.delete(undefined);
  const pools = [...networks.values()]
    .filter((network) => local.has(tenantOfNetwork(network)) && network.policy !== "internal")
    .flatMap((network) => network.pools);
  return ({ ip }: PublishedPort) => pools.some(({ cidr }) => cidrContains(cidr, ip));
}
