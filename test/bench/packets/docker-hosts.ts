/** Real Docker Engines with their firewall on a pair of hosts, and the overlay network of a real Swarm between them. */
import { run, waitFor } from "../../lab/command.ts";
import { Engine, image } from "../../lab/engine.ts";
import type { PacketPath } from "./driver.ts";
import { type HostPair, openHostPair } from "./host-pair.ts";

export type EnginePair = readonly [client: Engine, server: Engine];

export interface End {
  readonly netns: string;
  readonly address: string;
}

/** Call it before anything else enables forwarding, or Docker leaves the policy of FORWARD at accept. */
export async function startEngines(cleanup: AsyncDisposableStack, pair: HostPair): Promise<EnginePair> {
  const engines = [new Engine(pair[0]), new Engine(pair[1])] as const;
  for (const engine of engines) {
    engine.host.run(["sysctl", "-qw", "net.ipv4.ip_forward=0"]);
    await engine.start();
    cleanup.defer(() => engine.stop());
    engine.loadImage();
  }
  return engines;
}

export function runContainer(engine: Engine, network: string, ...options: readonly string[]): End {
  const flags = ["-d", "--stop-signal", "KILL", "--network", network, ...options];
  const id = engine.docker("run", ...flags, image, "/bin/sleep", "100000");
  const format = `{{.State.Pid}} {{(index .NetworkSettings.Networks "${network}").IPAddress}}`;
  const [pid, address = ""] = engine.docker("inspect", "-f", format, id).split(" ");
  return { netns: `/proc/${pid}/ns/net`, address };
}

/** Resolves when the server answers a ping. */
export async function pathBetween(client: End, server: End): Promise<PacketPath> {
  const ping = ["nsenter", `--net=${client.netns}`, "ping", "-c1", "-W1", server.address];
  await waitFor(`a ping to ${server.address}`, () => run(ping));
  return { client, server, address: server.address };
}

/** Returns the manager and the worker of a Swarm with the network `overlay`. */
export async function startSwarm(cleanup: AsyncDisposableStack): Promise<EnginePair> {
  const [manager, worker] = await startEngines(cleanup, openHostPair(cleanup));
  const { address } = manager.host;
  manager.docker("swarm", "init", "--advertise-addr", address);
  const token = manager.docker("swarm", "join-token", "-q", "worker");
  worker.docker("swarm", "join", "--token", token, `${address}:2377`);
  manager.docker("network", "create", "-d", "overlay", "--attachable", "overlay");
  return [manager, worker];
}

export async function openSwarm(cleanup: AsyncDisposableStack): Promise<PacketPath> {
  const [manager, worker] = await startSwarm(cleanup);
  const client = runContainer(manager, "overlay");
  return pathBetween(client, await waitFor("the overlay network", () => runContainer(worker, "overlay")));
}
