/**
 * Builds one bundle of the command line, the processes, their threads, their packages and the web page:
 *
 *   node cli/bundle/build.ts         `dist/<id>/` and the link `dist/current`; does nothing if that is up to date
 *
 * Invariants: `dist/current` is always a complete bundle, also during a build and after a crash. The previous bundle is kept,
 * so that processes that still run from it can load their remaining files. Only koffi's native module stays outside.
 */
import { createHash, type Hash, randomUUID } from "node:crypto";
import {
  mkdirSync,
  readdirSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { basename, join, relative } from "node:path";
import { Script } from "node:vm";
import { type BuildOptions, build, type OutputFile, type Plugin } from "esbuild";
import { narrowIndex, withNarrowImports } from "./barrels.ts";
import { builtinOf, plainBuiltins } from "./builtins.ts";
import { commandInputsFolder, type Input, inputsFile, isCurrent, readInput } from "./inputs.ts";
import { buildPage, pageSourcesFile } from "./page.ts";
import { reachOfCommands } from "./reach.ts";
import { asScript } from "./scripts.ts";
import { type Mappings, writeSourceLines } from "./source-lines.ts";

const program = "cli/run-program.ts";
/** Entry points of threads. Like `required`, each becomes `DIGEST/NAME.cjs`, which `ownFile` finds. */
const threads = {
  worker: "dns/fast/worker.ts",
  "disk-thread": "store/sqlite/disk-thread.ts",
  "module-thread": "render/evaluate/module-thread.ts",
};
/** Modules that a running thread loads synchronously. */
const required = { re2: "registry/regex/re2.ts" };
const entries = { heddle: program, ...threads, ...required };
/** Other inputs of a bundle: the builders, and the lock file that npm writes when it changes the installed packages. */
const besides = [
  "cli/bundle/barrels.ts",
  "cli/bundle/build.ts",
  "cli/bundle/builtins.ts",
  "cli/bundle/page.ts",
  "cli/bundle/reach.ts",
  "cli/bundle/scripts.ts",
  "node_modules/.package-lock.json",
];

/** pino is CommonJS, so every process would load its transports and its redaction, which daemon/process/log.ts does not use. */
const leanPino: Plugin = {
  name: "lean pino",
  setup({ onLoad }) {
    onLoad({ filter: /\/node_modules\/pino\/lib\/(?:transport|multistream|redaction)\.js$/ }, () => ({
      contents: "module.exports = undefined;",
    }));
  },
};

/** Builds the bundle of the project at `root` unless it is up to date. Returns its directory. */
export async function bundle(root: string): Promise<string> {
  const dist = join(root, "dist");
  const current = join(dist, "current");
  if (isCurrent(root, current, { byTimes: true })) return current;
  const id = randomUUID().slice(0, 8);
  const directory = join(dist, id);
  mkdirSync(directory, { recursive: true });
  try {
    await write(root, directory);
  } catch (error) {
    rmSync(directory, { recursive: true, force: true });
    // A concurrent build was faster and removed this directory.
    if (isCurrent(root, current)) return current;
    throw error;
  }
  const before = linkOf(current);
  symlinkSync(id, join(dist, `${id}.link`));
  renameSync(join(dist, `${id}.link`), current);
  const kept = [id, before];
  // Removes only older bundles; packaging/ creates `release` and `packages`.
  for (const name of readdirSync(dist).filter(
    (each) => /^[0-9a-f]{8}(\.link)?$/.test(each) && !kept.includes(each),
  ))
    rmSync(join(dist, name), { recursive: true, force: true });
  return current;
}

function linkOf(path: string): string | undefined {
  try {
    return readlinkSync(path);
  } catch {
    return undefined;
  }
}

async function write(root: string, directory: string): Promise<void> {
  const inputs = new Map<string, Input>();
  const read = (path: string) => {
    const { input, content } = readInput(root, path);
    inputs.set(path, input);
    return content;
  };
  for (const path of besides) read(path);
  const ownFiles = new Map<string, string | Buffer>([
    ["author.txt", read("render/author.ts")],
    ["flow-cache.o", read("overlay/fast-path/flow-cache.o")],
  ]);
  const textOf = sourceTexts(read);
  const shared = {
    absWorkingDir: root,
    outdir: directory,
    bundle: true,
    platform: "node",
    target: "node26",
    tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
    // V8 keeps the text of every loaded file. Names stay, for stack traces and profiles.
    minifyWhitespace: true,
    minifySyntax: true,
    lineLimit: 200,
    legalComments: "none",
    metafile: true,
    write: false,
    logLevel: "error",
  } as const satisfies BuildOptions;
  const launcher = await build({
    ...shared,
    entryPoints: ["cli/bundle/launch.ts"],
    globalName: "launcher",
    format: "iife",
    plugins: [ownSources(root, textOf), plainBuiltins],
  });
  const ofEveryCommand = new Set(inputs.keys());
  const { outputFiles, metafile } = await build({
    ...shared,
    entryPoints: entries,
    entryNames: "[name]-[hash]",
    splitting: true,
    format: "esm",
    define: { "import.meta": "$meta" },
    // The ES modules of a package that has both: unused parts can be left out, which halves the X.509 library.
    mainFields: ["module", "main"],
    // grpc-js needs it only for services that Heddle does not use.
    external: ["@grpc/proto-loader"],
    plugins: [ownSources(root, (path) => withPrelude(path, textOf(path))), plainBuiltins, leanPino],
    sourcemap: "external",
    sourcesContent: false,
  });
  const startedBy = (path: string) =>
    Object.entries(entries).flatMap(([name, source]) =>
      inputs.has(path) && textOf(path).includes(`ownFile(import.meta, "${name}.ts")`) ? [source] : [],
    );
  mkdirSync(join(directory, commandInputsFolder));
  for (const [command, paths] of reachOfCommands(metafile, program, startedBy)) {
    const list = [...inputs.values()].filter(([path]) => paths.has(path) || ofEveryCommand.has(path));
    writeFileSync(join(directory, commandInputsFolder, `${command}.json`), JSON.stringify(list));
  }
  const page = await buildPage(root, read);
  for (const [name, text] of Object.entries(page.files)) ownFiles.set(`ui/${name}`, text);
  const hash = writeChunks(root, directory, outputFiles);
  for (const content of ownFiles.values()) hash.update(content);
  const digest = hash.digest("hex").slice(0, 16);
  const chunkOf = (source: string) =>
    basename(Object.entries(metafile.outputs).find(([, each]) => each.entryPoint === source)?.[0] ?? "");
  const launch = (start: string, filename: string, source: string) => {
    const entry = `{filename:${filename},chunk:"${chunkOf(source)}",digest:"${digest}"}`;
    return inAscii(
      `"use strict";${launcher.outputFiles[0]?.text}module.exports=launcher.${start}(${entry});\n`,
    );
  };
  writeFileSync(join(directory, "heddle.cjs"), launch("launchProgram", "__filename", program));
  for (const [name, source] of Object.entries(threads))
    ownFiles.set(`${name}.cjs`, launch("launchModule", 'require.resolve("../heddle.cjs")', source));
  for (const [name, source] of Object.entries(required))
    ownFiles.set(`${name}.cjs`, `module.exports=$chunkNow("./${chunkOf(source)}");\n`);
  mkdirSync(join(directory, digest, "ui"), { recursive: true });
  for (const [name, content] of ownFiles) writeFileSync(join(directory, digest, name), content);
  writeFileSync(join(directory, pageSourcesFile), JSON.stringify(page.sources));
  writeFileSync(join(directory, inputsFile), JSON.stringify([...inputs.values()]));
}

/** Writes the chunks and their tables of source lines. Returns the unfinished hash of the chunks. */
function writeChunks(root: string, directory: string, files: readonly OutputFile[]): Hash {
  const texts = new Map(files.map(({ path, text }) => [basename(path), text]));
  const origins = new Map<string, Mappings>();
  const digest = createHash("sha256");
  for (const [name, text] of texts) {
    const map = texts.get(`${name}.map`);
    if (map === undefined) continue;
    const script = inAscii(asScript(text, (chunk) => texts.get(chunk)?.trim() === ""));
    // Throws for what only a module may contain, such as `await` at the top level.
    new Script(script, { filename: name });
    writeFileSync(join(directory, name), script);
    digest.update(script);
    const { sources, mappings }: Mappings = JSON.parse(map);
    origins.set(name, {
      sources: sources.map((path) => sourceOf(path, relative(root, directory))),
      // A script has one more line at its start.
      mappings: `;${mappings}`,
    });
  }
  writeSourceLines(directory, origins);
  return digest;
}

/**
 * V8 keeps the source of a chunk, with two bytes per character if a single one needs that. esbuild escapes strings, but not
 * comments and regular expressions.
 */
function inAscii(code: string): string {
  return code.replace(/[\u0080-\uffff]/g, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** Returns the path in the project for a source of a source map, without the query that a plugin added. */
function sourceOf(source: string, directory: string): string {
  const [path = ""] = source.split("?");
  return builtinOf(path) ?? join(directory, path);
}

/** Every thread has its own globals. The imports share a line with the code that follows, so that line numbers stay correct. */
const prelude = 'import "/cli/bundle/stacks.ts";import "/cli/bundle/chunks.ts";';

/** Adds the prelude to the entry point of a thread, and passes imports of a computed path to chunks.ts. */
function withPrelude(path: string, text: string): string {
  const start = [program, ...Object.values(threads)].includes(path) ? prelude : "";
  return start + text.replace(/\bawait import\((?!\s*")/g, () => "await $chunk(");
}

/** Returns a function that reads each source once. */
function sourceTexts(read: (path: string) => Buffer): (path: string) => string {
  const texts = new Map<string, string>();
  return (path) => {
    const text = texts.get(path) ?? read(path).toString();
    texts.set(path, text);
    return text;
  };
}

/** `textOf` takes a path relative to the project. */
function ownSources(root: string, textOf: (path: string) => string): Plugin {
  return {
    name: "own sources",
    setup({ onLoad, onResolve }) {
      onResolve({ filter: /^\/cli\// }, ({ path }) => ({ path: join(root, path) }));
      // esbuild first looks for a file with the query in its name, and fails if that name exceeds 255 bytes.
      onResolve({ filter: /\/index\.ts\?.{200}/ }, ({ path, resolveDir }) => {
        const [file = "", query] = path.split("?");
        return { path: join(resolveDir, file), suffix: `?${query}`, sideEffects: false };
      });
      onLoad({ filter: /\.(ts|json)$/ }, ({ path, suffix }) => {
        const own = relative(root, path);
        if (own.startsWith("..") || own.includes("node_modules/")) return undefined;
        if (own.endsWith(".json")) return { contents: textOf(own), loader: "json" };
        const text = basename(path) === "index.ts" ? narrowIndex(textOf(own), suffix) : textOf(own);
        return { contents: withNarrowImports(text), loader: "ts" };
      });
    },
  };
}

if (import.meta.main) await bundle(join(import.meta.dirname, "..", ".."));
