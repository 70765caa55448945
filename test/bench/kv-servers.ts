/**
 * The key/value stores that are measured beside each other, each on core 0 with its data on disk: Heddle, etcd, and Consul
 * where a measurement wants it and there is a program of it.
 */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Background, runAsync, waitFor } from "../lab/command.ts";
import { projectRoot } from "../rules/source-files.ts";
import { requireSandbox } from "../world.ts";
import { consulCommand, consulProgram, consulReady } from "./consul-agent.ts";
import type { LoadResult, LoadSpec } from "./http-load.ts";

export const serverCore = "0";
export const loadCore = "1";
const ticksPerSecond = 100;

export interface KvServer<Name extends string = "heddle" | "etcd" | "consul"> {
  readonly name: Name;
  readonly port: number;
  readonly process: Background;
}

/** Starts Heddle and etcd, and ends both, whatever happens in between. */
export function withKvServers<T>(
  measure: (servers: readonly KvServer<"heddle" | "etcd">[]) => Promise<T>,
): Promise<T> {
  return withServers([startHeddle, startEtcd], measure);
}

/** The same with Consul, where `HEDDLE_BENCH_CONSUL` names a program. */
export function withAllKvServers<T>(measure: (servers: readonly KvServer[]) => Promise<T>): Promise<T> {
  return withServers([startHeddle, startEtcd, ...(consulProgram ? [startConsul] : [])], measure);
}

/** Starts etcd, and a server over it. */
export function withServerOverEtcd<T>(measure: (etcd: KvServer, server: KvServer) => Promise<T>): Promise<T> {
  const startOverEtcd = (directory: string) =>
    startHeddle(directory, "--store", "etcd:http://127.0.0.1:2379");
  return withServers<"etcd" | "heddle", T>([startEtcd, startOverEtcd], ([etcd, server]) =>
    measure(etcd as KvServer, server as KvServer),
  );
}

async function withServers<Name extends string, T>(
  starts: readonly ((directory: string) => Promise<KvServer<Name>>)[],
  measure: (servers: readonly KvServer<Name>[]) => Promise<T>,
): Promise<T> {
  requireSandbox();
  const directory = mkdtempSync(join(tmpdir(), "heddle-bench-kv-"));
  const servers: KvServer<Name>[] = [];
  try {
    for (const start of starts) servers.push(await start(directory));
    return await measure(servers);
  } finally {
    for (const { process } of servers) await process.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}

async function startHeddle(directory: string, ...options: readonly string[]): Promise<KvServer<"heddle">> {
  const port = 8500;
  const program = join(projectRoot, "cli/heddle");
  const places = ["--run-dir", join(directory, "run"), "--data-dir", join(directory, "heddle")];
  const process = pinned([program, "server", ...places, ...options, "--json"]);
  return ready({ name: "heddle", port, process }, "/v1/status/leader");
}

async function startEtcd(directory: string): Promise<KvServer<"etcd">> {
  const port = 2379;
  const url = `http://127.0.0.1:${port}`;
  const listen = ["--listen-client-urls", url, "--advertise-client-urls", url];
  const peers = ["--listen-peer-urls", "http://127.0.0.1:2380"];
  const data = ["--data-dir", join(directory, "etcd"), "--log-level", "error"];
  return ready({ name: "etcd", port, process: pinned(["etcd", ...listen, ...peers, ...data]) }, "/health");
}

async function startConsul(directory: string): Promise<KvServer<"consul">> {
  const port = 25_403;
  const process = pinned(consulCommand(consulProgram ?? "consul", directory, { http: port, dns: -1 }));
  try {
    await consulReady(port);
  } catch (error) {
    await process.killHard();
    throw error;
  }
  return { name: "consul", port, process };
}

function pinned(command: readonly string[]): Background {
  return new Background(["taskset", "--cpu-list", serverCore, ...command]);
}

async function ready<Name extends string>(server: KvServer<Name>, path: string): Promise<KvServer<Name>> {
  await waitFor(
    `${server.name} to answer`,
    async () => {
      if (!server.process.running) throw new Error(server.process.stderr);
      return (await fetch(`http://127.0.0.1:${server.port}${path}`)).ok || undefined;
    },
    20_000,
  );
  return server;
}

export interface Loaded extends LoadResult {
  /** The server's user and system time per response. */
  readonly cpuMicros: number;
  /** The part of the time in which the server used its core. */
  readonly busyShare: number;
}

/** @throws when an answer was not the expected one: a figure of errors means nothing */
export async function loaded(server: KvServer<string>, spec: Omit<LoadSpec, "port">): Promise<Loaded> {
  const load = [process.execPath, join(import.meta.dirname, "http-load.ts")];
  const argument = JSON.stringify({ ...spec, port: server.port });
  const before = cpuSeconds(server.process.pid);
  const { stdout, stderr } = await runAsync(["taskset", "--cpu-list", loadCore, ...load, argument], {
    timeoutMs: 60_000,
  });
  if (stdout === "") throw new Error(`load on ${server.name}: ${stderr}`);
  const result = JSON.parse(stdout) as LoadResult;
  if (result.failures > 0) throw new Error(`${server.name} refused ${result.failures} of ${result.requests}`);
  const eachSeconds = (cpuSeconds(server.process.pid) - before) / result.requests;
  return { ...result, cpuMicros: eachSeconds * 1e6, busyShare: eachSeconds * result.perSecond };
}

export function cpuSeconds(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.split(" ") ?? [];
  return (Number(fields[11]) + Number(fields[12])) / ticksPerSecond;
}
