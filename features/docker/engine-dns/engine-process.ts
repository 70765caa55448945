/**
 * Finds out which name server a Docker Engine gives to its containers, and which options to its bridges. The API does not
 * tell, so this reads the flags and the configuration file of the process. A query from within a container would show the
 * name server too, but would appear in the container's flows and in suggested policies. Source: proc(5).
 */
import { readdirSync, readFileSync, readlinkSync, statSync } from "node:fs";
import { uptime } from "node:os";
import { basename } from "node:path";
import type { Clock } from "../../../base/clock/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import { argumentsOf } from "../../../base/process/index.ts";
import { gateway4 } from "../../../overlay/index.ts";
import { bridgeDefaultsIn, serversIn } from "./daemon-json.ts";

export interface EngineProcess {
  readonly pid: number;
  readonly arguments: readonly string[];
}

/** `pending`: `heddle docker install --dns` ran after the engine had started. `flag`: its `--dns` names another server. */
export type EngineResolver = "heddle" | "pending" | "flag" | "other";

interface DnsSetting {
  readonly resolver: EngineResolver;
  readonly servers: readonly string[];
}

const defaultConfigPath = "/etc/docker/daemon.json";
const ticksPerSecond = 100;
/** The search for an engine that was not found reads all processes, so it is repeated less often. */
const rereadMs = { found: 1000, missing: 60_000 } as const;

/** Returns the dockerd of this network namespace. Cost: one read per process of the host, unless `known` still runs. */
export function findEngine(known?: number): EngineProcess | undefined {
  const own = networkOf("self");
  const isEngine = (pid: number) =>
    basename(argumentsOf(pid)[0] ?? "") === "dockerd" && networkOf(pid) === own;
  const pid =
    known && isEngine(known) ? known : readdirSync("/proc").map(Number).filter(Boolean).find(isEngine);
  return pid === undefined ? undefined : { pid, arguments: argumentsOf(pid) };
}

export function engineConfigPath(engine: EngineProcess | undefined): string {
  return (engine && flagOf(engine, "--config-file")) ?? defaultConfigPath;
}

export function engineSocket(engine: EngineProcess): string {
  const named = engine.arguments
    .map((word) => /^(?:--host=|-H=?)?unix:\/\/(\/.+)/.exec(word)?.[1])
    .find(Boolean);
  return named ?? "/run/docker.sock";
}

/** The file that records Heddle's change of the configuration. */
export function recordPath(configPath: string): string {
  return `${configPath}.heddle`;
}

/** Returns the first value of a flag. */
export function flagOf(engine: EngineProcess, flag: string): string | undefined {
  return valuesOf(engine, flag)[0];
}

function valuesOf({ arguments: words }: EngineProcess, flag: string): readonly string[] {
  return words.flatMap((word, at) =>
    word === flag ? (words[at + 1] ?? []) : word.startsWith(`${flag}=`) ? word.slice(flag.length + 1) : [],
  );
}

/** Returns undefined if the configuration cannot be read. */
export function engineResolver(engine: EngineProcess): EngineResolver | undefined {
  return dnsSettingOf(engine)?.resolver;
}

function dnsSettingOf(engine: EngineProcess): DnsSetting | undefined {
  const flags = valuesOf(engine, "--dns");
  if (flags.length > 0) return { resolver: flags[0] === gateway4 ? "heddle" : "flag", servers: flags };
  try {
    const { text, path } = configOf(engine);
    const servers = serversIn(text, path);
    if (servers[0] !== gateway4) return { resolver: "other", servers };
    const installedMs = statSync(recordPath(path), { throwIfNoEntry: false })?.mtimeMs ?? 0;
    return { resolver: installedMs > startOf(engine) ? "pending" : "heddle", servers };
  } catch {
    return undefined;
  }
}

/** Returns the engine's `default-network-opts` for its bridge driver, as far as they can be read. @throws DOCKER_CONFIG_INVALID */
export function engineBridgeDefaults(engine: EngineProcess | undefined): Readonly<Record<string, string>> {
  if (!engine) return {};
  const flags = Object.fromEntries(
    valuesOf(engine, "--default-network-opt").flatMap((word) => {
      const [, key, value = ""] = /^bridge=([^=]+)=(.*)/.exec(word) ?? [];
      return key ? [[key, value]] : [];
    }),
  );
  try {
    const { text, path } = configOf(engine);
    return { ...bridgeDefaultsIn(text, path), ...flags };
  } catch (error) {
    if (isFabricError(error)) throw error;
    return flags;
  }
}

function configOf(engine: EngineProcess): { readonly text: string; readonly path: string } {
  // The engine may see other files than this process.
  const path = `/proc/${engine.pid}/root${engineConfigPath(engine)}`;
  return { path, text: statSync(path, { throwIfNoEntry: false }) ? readFileSync(path, "utf8") : "" };
}

/** Returns the name servers of an engine that does not run; none if its usual file cannot be read. */
export function configuredServers(): readonly string[] {
  try {
    return serversIn(readFileSync(defaultConfigPath, "utf8"), defaultConfigPath);
  } catch {
    return [];
  }
}

/** Returns a function that gives the engine's DNS setting, cheaply enough for every status. */
export function watchResolver(clock: Clock): () => DnsSetting | undefined {
  let engine: EngineProcess | undefined;
  let setting: DnsSetting | undefined;
  let untilMs = Number.NEGATIVE_INFINITY;
  return () => {
    if (clock.monotonicMs() < untilMs) return setting;
    engine = findEngine(engine?.pid);
    setting = engine && dnsSettingOf(engine);
    untilMs = clock.monotonicMs() + rereadMs[engine ? "found" : "missing"];
    return setting;
  };
}

/** Wall time, rounded up. */
function startOf({ pid }: EngineProcess): number {
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  const ticks = Number(stat.slice(stat.lastIndexOf(")") + 2).split(" ")[19]);
  return Date.now() - (uptime() - (ticks + 2) / ticksPerSecond) * 1000;
}

function networkOf(pid: number | "self"): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/ns/net`);
  } catch {
    return undefined;
  }
}
