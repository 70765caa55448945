/**
 * The cache of everything that tests need and cannot build in the sandbox, because it has no uplink: earlier releases,
 * Debian systems and programs. It is safe to delete. `HEDDLE_TEST_CACHE` names another folder.
 *
 * Invariants: an entry exists only when it is complete, and its name changes with the code that builds it. A run therefore
 * gets the same entry as on a new machine, apart from Debian's updates.
 */
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { basename, join, resolve } from "node:path";

export const cacheFolder = resolve(process.env["HEDDLE_TEST_CACHE"] || "/var/cache/heddle-test");

export interface CacheEntry {
  /** A folder, which exists after `fillCache`. */
  readonly path: string;
  /** Writes the content into an empty folder. */
  build(folder: string): Promise<void>;
}

/** A build waits for downloads for much of its time. */
const buildsMax = 3;
/** Docker takes a quarter of an hour to compile on two cores that it shares with other builds. */
const stepMaxMs = 1_800_000;

/** `sources` are the files that describe the build. `facts` is whatever else the content depends on. */
export function cacheEntry(
  name: string,
  sources: readonly string[],
  build: CacheEntry["build"],
  facts = "",
): CacheEntry {
  const key = createHash("sha256").update(facts);
  for (const source of sources) key.update(readFileSync(source));
  return { path: join(cacheFolder, `${name}-${key.digest("hex").slice(0, 12)}`), build };
}

/** Builds the missing entries. Needs the package registries, so it runs outside of the sandbox. */
export async function fillCache(entries: readonly CacheEntry[]): Promise<void> {
  if (entries.length > 0) await removeAbandoned();
  const missing = new Map(
    entries.filter(({ path }) => !existsSync(path)).map((each) => [each.path, each]),
  ).values();
  const buildNext = async () => {
    for (const entry of missing) await add(entry);
  };
  // A failure waits for the other builds, so that none leaves a partial folder.
  const results = await Promise.allSettled(Array.from({ length: buildsMax }, buildNext));
  for (const result of results) if (result.status === "rejected") throw result.reason;
}

/** Runs a program of a build. @throws with its output */
export function buildStep([program = "", ...args]: readonly string[], cwd = "/"): Promise<void> {
  const env = { ...process.env, DEBIAN_FRONTEND: "noninteractive" };
  return new Promise((succeed, fail) => {
    const options = { cwd, env, timeout: stepMaxMs, maxBuffer: 64 * 1024 * 1024 };
    execFile(program, args, options, (error, stdout) => {
      if (!error) return succeed();
      const timeout = error.killed ? `\nIt was stopped after ${stepMaxMs / 60_000} minutes.` : "";
      fail(new Error(`${error.message}${stdout}${timeout}`));
    }).stdin?.end();
  });
}

async function add({ path, build }: CacheEntry): Promise<void> {
  const startMs = performance.now();
  process.stderr.write(`building ${path}\n`);
  const partial = `${path}.${process.pid}`;
  mkdirSync(partial, { recursive: true });
  try {
    await build(partial);
    // Another run may have been faster.
    if (!existsSync(path)) renameSync(partial, path);
  } finally {
    rmSync(partial, { recursive: true, force: true });
  }
  process.stderr.write(`built ${basename(path)} in ${Math.round((performance.now() - startMs) / 1000)} s\n`);
}

/** An interrupted build leaves a folder whose name ends with the id of its process. */
async function removeAbandoned(): Promise<void> {
  for (const name of existsSync(cacheFolder) ? readdirSync(cacheFolder) : []) {
    const pid = /-[0-9a-f]{12}\.(\d+)$/.exec(name)?.[1];
    if (pid && !existsSync(`/proc/${pid}`))
      await buildStep(["rm", "-rf", "--one-file-system", join(cacheFolder, name)]);
  }
}
