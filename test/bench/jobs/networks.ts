/** The compared networks. Each has its own two hosts with Docker and its firewall, so none pays for the rules of another. */
import { waitFor } from "../../lab/command.ts";
import { fastPathAttached } from "../../lab/fast-path.ts";
import { startEngines, startSwarm } from "../packets/docker-hosts.ts";
import { isRouted, startNodes } from "../packets/fabric.ts";
import { openHostPair } from "../packets/host-pair.ts";
import type { Network } from "./container.ts";

/** Backend → the path on which it settles between two hosts on one cable. */
export const settledPaths = { auto: "direct", vxlan: "vxlan" } as const;
export type Backend = keyof typeof settledPaths;

/** The nodes have the fast path, as after `heddle init` and `heddle join`. */
export async function openHeddle(cleanup: AsyncDisposableStack, backend: Backend): Promise<Network> {
  const pair = openHostPair(cleanup);
  const engines = await startEngines(cleanup, pair);
  await startNodes(cleanup, pair, engines, { hasFastPath: true });
  const name = "jobs";
  pair[0].run(pair[0].heddle("network", "create", name, "--docker", "--backend", backend));
  for (const engine of engines)
    await waitFor(`the network in Docker on ${engine.host.name}`, () =>
      engine.docker("network", "inspect", name),
    );
  // A kernel that cannot load the programs would be measured on the normal path.
  for (const host of pair) await fastPathAttached(host);
  return { engines, name, isSettled: (from, to) => isRouted(from.host, to, settledPaths[backend]) };
}

export const peerNetworks = {
  swarm: async (cleanup) => ({ engines: await startSwarm(cleanup), name: "overlay" }),
  hosts: async (cleanup) => ({ engines: await startEngines(cleanup, openHostPair(cleanup)), name: "host" }),
} as const satisfies Readonly<Record<string, (cleanup: AsyncDisposableStack) => Promise<Network>>>;
