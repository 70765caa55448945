/**
 * The options by which an operator opens Docker's bridges to routed clients, applied to this node's Docker networks:
 *
 * - `gateway_mode_ipv4=nat-unprotected`, and the same for IPv6, open all ports.
 * - `trusted_host_interfaces` opens the published ports at the container's own address, for the named interfaces.
 * - The engine's `allow-direct-routing` does so for all interfaces. The API does not tell it, so it is read from the process.
 *
 * Source: https://docs.docker.com/engine/network/port-publishing/#direct-routing
 */
import { readFileSync } from "node:fs";
import { cidrFamily, hostCidr } from "../../base/addr/index.ts";
import { withoutMark } from "../../base/files/index.ts";
import { parseJson } from "../../base/text/index.ts";
import type { FabricNetwork, RoutedOpening } from "../../overlay/index.ts";
import { isUnprotected, trustedInterfaces } from "./driver/bridge-options.ts";
import type { DockerEndpoint, DockerNetwork } from "./driver/records.ts";
import { engineConfigPath, findEngine } from "./engine-dns/engine-process.ts";

export interface OpeningFacts {
  readonly networks: readonly Pick<FabricNetwork, "name" | "pools" | "routedClients">[];
  readonly dockerNetworks: readonly Pick<DockerNetwork, "id" | "network" | "bridgeOptions">[];
  readonly endpoints: readonly Pick<DockerEndpoint, "networkId" | "ports">[];
  readonly allowsDirectRouting: () => boolean;
}

/** No option opens a network that the operator has closed by Heddle's own setting. */
export function routedOpenings(facts: OpeningFacts): RoutedOpening[] {
  const following = new Map(
    facts.networks.flatMap(({ name, pools, routedClients }) =>
      routedClients === undefined || routedClients === "closed" ? [] : [[name, pools]],
    ),
  );
  const publishing = facts.endpoints.filter(({ ports }) => ports.length > 0);
  const isDirect = publishing.length > 0 && facts.allowsDirectRouting();
  return facts.dockerNetworks.flatMap(({ id, network, bridgeOptions = {} }): RoutedOpening[] => {
    const pools = following.get(network);
    if (!pools) return [];
    const ways = isDirect ? [{}] : trustedInterfaces(bridgeOptions).map((from) => ({ from }));
    const ports = publishing.flatMap((endpoint) => (endpoint.networkId === id ? endpoint.ports : []));
    return [
      ...pools.filter((pool) => isUnprotected(bridgeOptions, cidrFamily(pool))).map((to) => ({ to })),
      ...ports.flatMap(({ ip, protocol, port }) =>
        ways.map((way) => ({ to: hostCidr(ip), port: { protocol, number: port }, ...way })),
      ),
    ];
  });
}

/** Returns a function that reads the setting once per start of the engine. The last value holds while no engine runs. */
export function watchDirectRouting(): () => boolean {
  let pid: number | undefined;
  let isAllowed = false;
  return () => {
    const engine = findEngine(pid);
    if (!engine || engine.pid === pid) return isAllowed;
    pid = engine.pid;
    isAllowed =
      engine.arguments.some((word) => /^--allow-direct-routing(=true)?$/.test(word)) ||
      isSetIn(`/proc/${pid}/root${engineConfigPath(engine)}`);
    return isAllowed;
  };
}

function isSetIn(path: string): boolean {
  try {
    return Object(parseJson(withoutMark(readFileSync(path, "utf8"))))["allow-direct-routing"] === true;
  } catch {
    // Most engines have no such file.
    return false;
  }
}
