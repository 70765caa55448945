/** The addresses that `--nodes` never captures, because the host needs them to reach a gateway or a server at all. Pure. */
import { type Cidr, hostCidr, type Ip, isIp, parseIp } from "../../../base/addr/index.ts";
import { splitHostPort } from "../../../control/index.ts";
import type { FabricView } from "../../../daemon/agent/index.ts";
import type { MeshPath } from "../../../overlay/index.ts";

export interface HostNeeds {
  readonly view: Pick<FabricView, "nodes" | "peers">;
  readonly subnets: readonly Cidr[];
  /** The servers, their store, and the name servers while the node needs them to find a server. */
  readonly servers: readonly Ip[];
  /** Their endpoints may be the addresses of NATs, which no record has. */
  readonly paths: readonly MeshPath[];
}

export function uncapturedRanges({ view, subnets, servers, paths }: HostNeeds): Cidr[] {
  const nodes = [...view.nodes.values()].flatMap(({ fabric }) => [
    ...(fabric?.underlay ?? []),
    fabric?.wireguard?.publicAddress?.ip ?? "",
  ]);
  const endpoints = paths.map(({ wireguard }) => splitHostPort(wireguard.endpoint ?? "").host);
  const routers = view.peers.map(({ address = "" }) => address);
  const addresses = [...servers, ...nodes, ...endpoints, ...routers].filter((text) => isIp(text));
  return [...new Set([...subnets, ...addresses.map((text) => hostCidr(parseIp(text)))])].toSorted();
}
