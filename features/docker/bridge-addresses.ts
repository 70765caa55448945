/**
 * The host's addresses on the bridges of Docker and podman, such as 172.17.0.1, which other hosts have too. They are read by
 * netlink, because Node omits a bridge without a container.
 */
import type { Ip } from "../../base/addr/index.ts";
import type { Kernel } from "../../kernel/index.ts";
import type { EngineClient } from "./engine/engine-client.ts";

/** Omits the node's own address, because an engine may use the bridge that leads to the other hosts. */
export async function bridgeAddresses(
  kernel: Pick<Kernel, "links" | "addresses">,
  engine: Pick<EngineClient, "listNetworks">,
  nodeAddress: Ip,
  signal: AbortSignal,
): Promise<readonly Ip[]> {
  const chosenNames = (await engine.listNetworks(signal)).map(({ bridgeName }) => bridgeName);
  const bridges = (await kernel.links())
    .filter(({ name }) => isEngineBridge(name) || chosenNames.includes(name))
    .map(({ index }) => index);
  return (await kernel.addresses())
    .filter(({ ip, linkIndex }) => bridges.includes(linkIndex) && ip !== nodeAddress)
    .map(({ ip }) => ip);
}

/** Returns true for the names that Docker and podman give their bridges. */
function isEngineBridge(name: string): boolean {
  return /^(docker0|docker_gwbridge|br-[0-9a-f]{12}|(cni-)?podman\d+)$/.test(name);
}
