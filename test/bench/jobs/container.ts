/**
 * The containers of a job. The client's container has one half of the machine's cores and the server's has the other, as
 * two machines would. Otherwise the scheduler's placement would change a figure more than the network does.
 */
import { spawn } from "node:child_process";
import { availableParallelism } from "node:os";
import { createInterface } from "node:readline";
import { type Background, run, waitFor } from "../../lab/command.ts";
import type { Engine } from "../../lab/engine.ts";
import type { Host } from "../../lab/host.ts";
import { jobImage } from "../../lab/job-programs.ts";
import type { EnginePair } from "../packets/docker-hosts.ts";

export interface Network {
  readonly engines: EnginePair;
  /** The network's name in Docker. */
  readonly name: string;
  /** Returns false while the packets between two containers still take a provisional path. */
  isSettled?(from: JobContainer, to: JobContainer): boolean;
}

/** Sends a line to a program, and returns the number that the program prints as its answer. */
export type Dialogue = (line: string) => Promise<number>;

const answerMaxMs = 180_000;
const logMax = 4000;

export class JobContainer {
  readonly host: Host;
  readonly address: string;
  readonly #exec: readonly string[];

  constructor(engine: Engine, id: string, network: string) {
    const format = `{{(index .NetworkSettings.Networks "${network}").IPAddress}}`;
    this.host = engine.host;
    this.address = network === "host" ? engine.host.address : engine.docker("inspect", "-f", format, id);
    this.#exec = ["docker", "-H", `unix://${engine.socketPath}`, "exec", "--interactive", id];
  }

  run(...command: readonly string[]): string {
    return run([...this.#exec, ...command]);
  }

  start(...command: readonly string[]): Background {
    return this.host.start([...this.#exec, ...command]);
  }

  /** Starts a program that answers each line of its input. It ends with the container. */
  converse(...command: readonly string[]): Dialogue {
    const [docker = "", ...args] = this.#exec;
    const child = spawn(docker, [...args, ...command]);
    const ended = new Promise((resolve) => child.once("close", resolve));
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    let log = "";
    child.stderr.on("data", (data: Buffer) => {
      log = `${log}${data}`.slice(-logMax);
    });
    // A program that has ended is reported by its missing answer.
    child.stdin.on("error", () => {});
    return async (line) => {
      const timer = setTimeout(() => child.kill("SIGKILL"), answerMaxMs);
      child.stdin.write(`${line}\n`);
      const { value, done } = await lines.next();
      if (done) await ended;
      clearTimeout(timer);
      if (Number(value) > 0) return Number(value);
      throw new Error(`${command[0]} on ${this.host.name}: ${value ?? "no answer"} after "${line}"\n${log}`);
    };
  }
}

/** Resolves when the containers `client` and `server` reach each other on the network's final path. */
export async function startContainers(
  cleanup: AsyncDisposableStack,
  network: Network,
  options: readonly string[],
): Promise<readonly [client: JobContainer, server: JobContainer]> {
  const start = async (side: 0 | 1, hostname: string) => {
    const engine = network.engines[side];
    const flags = ["-d", "--network", network.name, "--hostname", hostname, "--cpuset-cpus", coresOf(side)];
    // A worker of Swarm may refuse the first container of a network.
    const id = await waitFor(`a container in ${network.name}`, () =>
      engine.docker("run", ...flags, ...options, jobImage, "sleep", "infinity"),
    );
    cleanup.defer(() => void engine.docker("rm", "--force", id));
    return new JobContainer(engine, id, network.name);
  };
  const client = await start(0, "client");
  const server = await start(1, "server");
  // The hosts' network has no DNS for containers, so no network gets to use its own.
  const names = `127.0.0.1 localhost\n${client.address} client\n${server.address} server`;
  for (const each of [client, server]) each.run("sh", "-c", `echo "${names}" >/etc/hosts`);
  await waitFor(`the path in ${network.name}`, () => {
    client.run("busybox", "ping", "-c1", "-W1", "server");
    return (
      network.isSettled === undefined ||
      (network.isSettled(client, server) && network.isSettled(server, client))
    );
  });
  return [client, server];
}

function coresOf(side: 0 | 1): string {
  const half = Math.floor(availableParallelism() / 2);
  if (half === 0) throw new Error("give each host a core: this process may use only one; allow at least two");
  return `${side * half}-${(side + 1) * half - 1}`;
}
