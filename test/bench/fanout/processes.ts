/**
 * The processes of the fan-out bench: the server, the crowds of agents, and a real agent; pinned where
 * `taskset` is available.
 */
import { type ChildProcess, fork, spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { cpus } from "node:os";
import { join } from "node:path";
import { Background, ready, run } from "../../lab/command.ts";
import { projectRoot } from "../../rules/source-files.ts";
import type { CrowdCommand } from "./crowd.ts";

const heddle = join(projectRoot, "cli/heddle");
const port = 8502;
const httpPort = 8500;
const agentHttpPort = 8501;
export const serverAddress = `127.0.0.1:${port}`;
const startTimeoutMs = 60_000;

/**
 * One core for the server, the others for its clients. With one core, or without `taskset`, nothing is
 * pinned.
 */
export const isPinned = cpus().length > 1 && spawnSync("taskset", ["--version"]).status === 0;

export interface ServerSetting {
  readonly directory: string;
  /** Whether nodes use mutual TLS or plain text. */
  readonly tls: boolean;
  /** Where it writes a CPU profile when it ends. */
  readonly profileDir: string | undefined;
}

/** `heddle server` over sqlite. */
export async function startServer({ directory, tls, profileDir }: ServerSetting): Promise<Background> {
  const profile = profileDir === undefined ? {} : { NODE_OPTIONS: `--cpu-prof --cpu-prof-dir=${profileDir}` };
  const listens = [
    "--grpc",
    serverAddress,
    "--http",
    `127.0.0.1:${httpPort}`,
    ...(tls ? [] : ["--insecure"]),
  ];
  const command = [
    ...(isPinned ? ["taskset", "-c", "0"] : []),
    heddle,
    "server",
    ...listens,
    "--log-level",
    "error",
    "--json",
    "--run-dir",
    join(directory, "run"),
    "--data-dir",
    join(directory, "data"),
  ];
  const server = new Background(command, profile);
  await ready(server, startTimeoutMs);
  return server;
}

/** Creates a join token for the given number of nodes. */
export function createToken(directory: string, uses: number): string {
  const words = ["token", "create", "--uses", `${uses}`, "--ttl", "1h", "--run-dir", join(directory, "run")];
  const { token } = JSON.parse(run([heddle, ...words, "--json"])) as { readonly token: string };
  return token;
}

/** `heddle agent` as users start it. */
export async function startAgent(directory: string, token: string | undefined): Promise<Background> {
  const agent = new Background([
    heddle,
    "agent",
    "--server",
    serverAddress,
    "--json",
    ...(token === undefined ? ["--insecure"] : ["--join-token", token]),
    "--node",
    "real",
    "--advertise",
    "127.0.0.1",
    "--no-docker",
    "--upstream",
    "127.0.0.1:9",
    "--http",
    `127.0.0.1:${agentHttpPort}`,
    "--log-level",
    "error",
    "--run-dir",
    join(directory, "agent-run"),
    "--data-dir",
    join(directory, "agent-data"),
  ]);
  await ready(agent, startTimeoutMs);
  return agent;
}

/** Returns the real agent's connection and view status. */
export async function askAgent(target: string): Promise<unknown> {
  const response = await fetch(`http://127.0.0.1:${agentHttpPort}${target}`);
  return response.json();
}

export class Crowd {
  readonly #child: ChildProcess;
  readonly #answers = new Map<number, PromiseWithResolvers<unknown>>();
  #sent = 0;

  constructor() {
    this.#child = fork(join(import.meta.dirname, "crowd.ts"), {
      serialization: "advanced",
      // Garbage collection in one crowd must not delay a measurement over all of them.
      execArgv: ["--max-semi-space-size=32", "--expose-gc", "--no-memory-reducer"],
    });
    if (isPinned) spawnSync("taskset", ["-cp", `1-${cpus().length - 1}`, `${this.#child.pid}`]);
    // A crowd also exits when its IPC channel closes, for example when the benchmark is interrupted.
    process.once("exit", () => this.stop());
    this.#child.on("message", (message) => this.#receive(message as Answer));
    this.#child.once("exit", (status) => {
      for (const { reject } of this.#answers.values()) reject(new Error(`a crowd ended with ${status}`));
    });
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  tell<T = void>(command: CrowdCommand): Promise<T> {
    const id = ++this.#sent;
    const answer = Promise.withResolvers<unknown>();
    this.#answers.set(id, answer);
    this.#child.send({ id, command });
    return answer.promise as Promise<T>;
  }

  stop(): void {
    this.#answers.clear();
    this.#child.kill("SIGKILL");
  }

  #receive({ id, value, error }: Answer): void {
    const answer = this.#answers.get(id);
    this.#answers.delete(id);
    if (error === undefined) answer?.resolve(value);
    else answer?.reject(new Error(error));
  }
}

interface Answer {
  readonly id: number;
  readonly value?: unknown;
  readonly error?: string;
}

/** Returns the current and peak memory of a process, in MiB. */
export function memoryOf(pid: number): Readonly<Record<"rssMiB" | "peakMiB" | "privateMiB", number>> {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  const of = (name: string) => Number(new RegExp(`^${name}:\\s+(\\d+)`, "m").exec(status)?.[1]) / 1024;
  return { rssMiB: of("VmRSS"), peakMiB: of("VmHWM"), privateMiB: of("RssAnon") };
}

/** User and system time of all threads, in seconds. @see proc_pid_stat(5) */
export function cpuSecondsOf(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[11]) + Number(fields[12])) / ticksPerSecond;
}

const ticksPerSecond = 100;
