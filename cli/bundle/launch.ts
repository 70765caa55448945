/**
 * Starts a bundled process, and runs its chunks with their cached code (code-cache.ts). It runs the sources if they changed since
 * the build; they are slower to start and use more memory. Node compiles this file and its imports at every start, so they stay small.
 */
import "./stacks.ts";
import { readdirSync, readFileSync } from "node:fs";
import { createRequire, Module } from "node:module";
import { dirname, join } from "node:path";
import { filesReplaced } from "../../base/files/index.ts";
import { compileCacheOf } from "../compile-cache.ts";
import { hideSecrets } from "../process-name.ts";
import { CodeCache, type Compile } from "./code-cache.ts";
import { isCurrent } from "./inputs.ts";

type Program = typeof import("../run-program.ts");

/** Node's exit status for a program that still waits when nothing can wake it. */
const unsettledStatus = 13;
const chunks = import.meta.dirname;
const root = join(chunks, "..", "..", "..");
const nodeRequire = createRequire(import.meta.filename);

export async function launch(): Promise<void> {
  hideSecrets();
  const [, , command] = process.argv;
  const role = ["up", "agent", "server"].find((each) => each === command);
  const cache = new CodeCache(compileCacheOf(root), chunks, role);
  if (command === "--precompile") return precompile(cache.precompile);
  const unsettled = () => {
    process.exitCode ??= unsettledStatus;
  };
  process.on("beforeExit", unsettled);
  if (isCurrent(root, dirname(chunks), { command })) await loadProgram(cache.open).runProgram();
  else await import(join(root, "cli", "main.ts"));
  process.off("beforeExit", unsettled);
}

/** The packages do this before an upgrade restarts the units, because DNS queries wait for the start. */
async function precompile(compile: Compile): Promise<void> {
  await loadProgram(() => compile).loadProcesses();
  for (const name of readdirSync(chunks).filter((each) => each.endsWith(".cjs")))
    if (!nodeRequire.cache[`${chunks}/${name}`]) compile(name, sourceOf(name), `${chunks}/${name}`);
}

/** The chunks enter Node's own list of modules, so a thread has one instance of each, whoever loads it. */
function loadProgram(compilerOf: (first: string) => Compile): Program {
  /** Set while a chunk loads its imports. */
  let compile: Compile | undefined;
  const load = (path: string): unknown => {
    if (!path.startsWith("./")) return nodeRequire(path);
    const name = path.slice("./".length);
    const file = `${chunks}/${name}`;
    const known = nodeRequire.cache[file];
    if (known) return known.exports;
    const source = sourceOf(name);
    const module = Object.assign(new Module(file), { filename: file, loaded: true });
    const outer = compile;
    compile ??= compilerOf(name);
    nodeRequire.cache[file] = module;
    try {
      compile(name, source, file).runInThisContext({ displayErrors: false })(
        module.exports,
        load,
        module,
        file,
        chunks,
      );
      return module.exports;
    } catch (error) {
      delete nodeRequire.cache[file];
      throw error;
    } finally {
      compile = outer;
    }
  };
  return load("./program.cjs") as Program;
}

/** An upgrade removes the chunks that a running process has not loaded yet. @throws CLI_FILES_REPLACED */
function sourceOf(name: string): string {
  try {
    return `(function(exports,require,module,__filename,__dirname){\n${readFileSync(`${chunks}/${name}`, "utf8")}\n})`;
  } catch (cause) {
    throw (cause as NodeJS.ErrnoException).code === "ENOENT" ? filesReplaced(name, cause) : cause;
  }
}
