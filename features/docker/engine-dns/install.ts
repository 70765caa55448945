/**
 * Makes Heddle the first name server in an engine's daemon.json, and takes that back. The engine reads the key only at its
 * start, and nothing here restarts it.
 *
 * Always holds: a record beside the file has its original text, and exists for as long as the change does. A setting without
 * that record is the user's own and stays. If nobody has edited the file since, the undo restores it byte for byte.
 */
import { existsSync, readFileSync, realpathSync, rmSync, statSync } from "node:fs";
import { dirname } from "node:path";
import * as z from "zod";
import { FabricError } from "../../../base/errors/index.ts";
import { makeDirectory, replaceFile } from "../../../base/files/index.ts";
import { parseJson } from "../../../base/text/index.ts";
import { gateway4 } from "../../../overlay/index.ts";
import { attempt } from "../driver/install.ts";
import { serversIn, withServers } from "./daemon-json.ts";
import { type EngineProcess, flagOf, recordPath } from "./engine-process.ts";

export interface EngineDnsOptions {
  /** The engine's daemon.json. */
  readonly path: string;
  /** Run directory of the agent that serves the engine. */
  readonly runDir: string;
  readonly dryRun?: boolean;
}

export interface DnsChange {
  readonly kind: "write" | "keep" | "remove";
  readonly path: string;
  /** The name servers in the file. */
  readonly before: readonly string[];
  readonly after: readonly string[];
}

/** `original` is null if there was no file. */
const recordShape = z.object({ runDir: z.string(), original: z.string().nullable() });

/** Idempotent. @throws DOCKER_CONFIG_INVALID, DOCKER_INSTALL_FAILED, FILES_DIRECTORY_FAILED */
export function installEngineDns(
  { path, runDir, dryRun }: EngineDnsOptions,
  engine: EngineProcess | undefined,
): DnsChange {
  const original = read(path);
  const before = serversIn(original ?? "", path);
  if (before[0] === gateway4) return { kind: "keep", path, before, after: before };
  if (engine && flagOf(engine, "--dns") !== undefined)
    throw new FabricError(
      "DOCKER_CONFIG_INVALID",
      `set "dns" in ${path}: dockerd runs with --dns, and would not start with both; put \`--dns ${gateway4}\` first there, or remove that flag and restart Docker`,
    );
  const after = withHeddle(before);
  if (!dryRun) {
    makeDirectory(dirname(path), 0o755);
    // The original may contain the password of a proxy.
    const record = JSON.stringify({ runDir, original: original ?? null });
    attempt("write", recordPath(path), () => replaceFile(recordPath(path), record, 0o600));
    write(path, withServers(original ?? "", path, after));
  }
  return { kind: "write", path, before, after };
}

/**
 * Returns undefined if there is nothing to undo. With `runDir`, a change for the agent of another directory stays.
 * @throws DOCKER_CONFIG_INVALID, DOCKER_INSTALL_FAILED
 */
export function uninstallEngineDns({
  path,
  runDir,
  dryRun,
}: Omit<EngineDnsOptions, "runDir"> & { readonly runDir?: string }): DnsChange | undefined {
  const record = recordShape.safeParse(parseJson(read(recordPath(path)) ?? "")).data;
  if (!record || (runDir !== undefined && runDir !== record.runDir)) return undefined;
  const text = read(path) ?? "";
  const before = serversIn(text, path);
  const original = record.original ?? "";
  const isUnedited = text === withServers(original, path, withHeddle(serversIn(original, path)));
  const restored = isUnedited ? original : withServers(text, path, before.filter(isOther));
  const kind = !before.includes(gateway4)
    ? "keep"
    : isUnedited && record.original === null
      ? "remove"
      : "write";
  if (!dryRun) {
    if (kind === "write") write(path, restored);
    for (const file of [...(kind === "remove" ? [path] : []), recordPath(path)])
      attempt("remove", file, () => rmSync(file));
  }
  return { kind, path, before, after: serversIn(restored, path) };
}

/** The other servers stay as a fallback. */
function withHeddle(servers: readonly string[]): readonly string[] {
  return [gateway4, ...servers.filter(isOther)];
}

function isOther(server: string): boolean {
  return server !== gateway4;
}

function read(path: string): string | undefined {
  return existsSync(path) ? attempt("read", path, () => readFileSync(path, "utf8")) : undefined;
}

/** Keeps the file's mode, and a symbolic link to it. */
function write(path: string, text: string): void {
  attempt("write", path, () =>
    existsSync(path)
      ? replaceFile(realpathSync(path), text, statSync(path).mode & 0o777)
      : replaceFile(path, text, 0o644),
  );
}
