/** Real Docker Engines with their firewall on a pair of hosts, and the overlay network of a real Swarm between them. */
import { run, waitFor } from "../../lab/command.ts";
import { Engine, image, taskImage } from "../../lab/engine.ts";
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
  return endOf(engine, engine.docker("run", ...flags, image, "/bin/sleep", "100000"), network);
}

/** Creates a service whose only task runs on this engine. */
export async function runTask(manager: Engine, engine: Engine, network: string): Promise<End> {
  const name = `${network}-${engine === manager ? "manager" : "worker"}`;
  engine.tagTaskImage();
  const place = `--constraint=node.id==${engine.docker("info", "-f", "{{.Swarm.NodeID}}")}`;
  const flags = [
    "-d",
    "--no-resolve-image",
    "--stop-signal=KILL",
    `--name=${name}`,
    `--network=${network}`,
    place,
  ];
  await waitFor(`the network ${network}`, () =>
    manager.docker("service", "create", ...flags, taskImage, "/bin/sleep", "100000"),
  );
  const id = await waitFor(
    `the task of ${name}`,
    () => engine.docker("ps", "-qf", `name=${name}`) || undefined,
  );
  return endOf(engine, id, network);
}

function endOf(engine: Engine, id: string, network: string): End {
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

export function formSwarm([manager, worker]: EnginePair): void {
  const { address } = manager.host;
  manager.docker("swarm", "init", "--advertise-addr", address);
  const token = manager.docker("swarm", "join-token", "-q", "worker");
  worker.docker("swarm", "join", "--token", token, `${address}:2377`);
}

/** Returns the manager and the worker of a Swarm with the network `overlay`. */
export async function startSwarm(cleanup: AsyncDisposableStack): Promise<EnginePair> {
  const [manager, worker] = await startEngines(cleanup, openHostPair(cleanup));
  formSwarm([manager, worker]);
  manager.docker("network", "create", "-d", "overlay", "--attachable", "overlay");
  return [manager, worker];
}

export async function openSwarm(cleanup: AsyncDisposableStack): Promise<PacketPath> {
  const [manager, worker] = await startSwarm(cleanup);
  const client = runContainer(manager, "overlay");
  return pathBetween(client, await waitFor("the overlay network", () => runContainer(worker, "overlay")));
}
