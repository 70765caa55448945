/**
 * Starts a bundled process or thread, and loads its chunks (see scripts.ts). This file and its imports are the only CommonJS of
 * `dist/<id>/`, and are compiled at every start, so they stay small. A process runs the sources if they changed since the build;
 * they are slower to start and use more memory.
 */
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { compileCacheOf } from "../compile-cache.ts";
import { hideSecrets } from "../process-name.ts";
import { CodeCache, type Compile } from "./code-cache.ts";
import { isCurrent } from "./inputs.ts";

export interface Entry {
  /** Path of `heddle.cjs`. */
  readonly filename: string;
  /** File name of the first chunk. */
  readonly chunk: string;
  /** Digest of all chunks and other files. It names the folder of those files (base/files/own-file.ts). */
  readonly digest: string;
}

type Program = typeof import("../run-program.ts");

/** Node's exit status for a program that still waits when nothing can wake it. */
const unsettledStatus = 13;

export async function launchProgram(entry: Entry): Promise<void> {
  hideSecrets();
  const bundle = dirname(entry.filename);
  const root = join(bundle, "..", "..");
  if (process.argv[2] === "--precompile") return precompile(entry);
  const unsettled = () => {
    process.exitCode ??= unsettledStatus;
  };
  process.on("beforeExit", unsettled);
  if (isCurrent(root, bundle, { command: process.argv[2] }))
    await (launchModule(entry) as Program).runProgram();
  else await import(join(root, "cli", "main.ts"));
  process.off("beforeExit", unsettled);
}

/** The packages do this before an upgrade restarts the units, because DNS queries wait for the start. */
async function precompile(entry: Entry): Promise<void> {
  const bundle = dirname(entry.filename);
  const { precompile: compile } = cacheOf(entry);
  const others = new Set(readdirSync(bundle).filter((each) => each.endsWith(".js")));
  const program = launchModule(entry, () => (name, source, filename) => {
    others.delete(name);
    return compile(name, source, filename);
  }) as Program;
  await program.loadProcesses();
  for (const name of others)
    compile(name, readFileSync(`${bundle}/${name}`, "utf8"), pathToFileURL(`${bundle}/${name}`).href);
}

function cacheOf({ filename, digest }: Entry): CodeCache {
  const bundle = dirname(filename);
  const kind = ["up", "agent", "server"].find((role) => role === process.argv[2]);
  return new CodeCache(compileCacheOf(join(bundle, "..", "..")), `${digest} ${bundle}`, kind);
}

/** Returns the exports of the first chunk. */
export function launchModule(entry: Entry, compilerOf = cacheOf(entry).open): unknown {
  const { filename, chunk, digest } = entry;
  const bundle = dirname(filename);
  const meta = {
    filename,
    dirname: bundle,
    url: pathToFileURL(filename).href,
    ownFiles: join(bundle, digest),
  };
  const bundleUrl = meta.url.slice(0, meta.url.lastIndexOf("/"));
  const importFile = (url: string) => import(url);
  const loaded = new Map<string, object>();
  /** Set while a chunk loads its imports. */
  let compile: Compile | undefined;
  const load = (name: string): object => {
    const known = loaded.get(name);
    if (known) return known;
    const source = readFileSync(`${bundle}/${name}`, "utf8");
    const outer = compile;
    compile ??= compilerOf(name);
    try {
      const run = compile(name, source, `${bundleUrl}/${name}`).runInThisContext({ displayErrors: false });
      const exported: object = run(load, importFile, meta);
      loaded.set(name, exported);
      return exported;
    } finally {
      compile = outer;
    }
  };
  return load(chunk);
}
