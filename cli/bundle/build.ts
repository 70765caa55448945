/**
 * Builds one bundle of the command line, the processes, their threads, their packages and the web page:
 *
 *   node cli/bundle/build.ts         `dist/<id>/` and the link `dist/current`; does nothing if that is up to date
 *
 * Invariants: `dist/current` is always a complete bundle, also during a build and after a crash. The previous bundle is kept,
 * so that processes that still run from it can load their remaining files. All that a process loads after its start lies in a
 * folder that is named after its digest, so no process gets code of another release. Only koffi's native module stays outside.
 *
 * esbuild builds only the web page. It lets a chunk import all files of an `index.ts`, which nearly doubles the CPU time of a start.
 */
import { createHash, randomUUID } from "node:crypto";
import {
  mkdirSync,
  readdirSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { isAbsolute, join, relative } from "node:path";
import { build, type Plugin } from "rolldown";
import { commandInputsFolder, type Input, inputsFile, isCurrent, readInput } from "./inputs.ts";
import { buildPage } from "./page.ts";
import { unreachedByCommand } from "./reach.ts";

/** File in the bundle's directory that lists the sources of its code and of the web page, for the licences of their packages. */
export const sourcesFile = "sources.json";

const threads = {
  worker: "dns/fast/worker.ts",
  "disk-thread": "store/sqlite/disk-thread.ts",
  "module-thread": "render/evaluate/module-thread.ts",
};
/** Each becomes `NAME.cjs`, which launch.ts or `ownFile` finds. */
const entries = {
  launch: "cli/bundle/launch.ts",
  program: "cli/run-program.ts",
  re2: "registry/regex/re2.ts",
  ...threads,
};
/** Files that `ownFile` finds, by their name in the bundle. */
const copied = {
  "author.txt": "render/author.ts",
  "flow-cache.o": "features/fast-path/kernel/flow-cache.o",
  ...Object.fromEntries(
    ["shim.x64", "shim.arm64", "link-socket.x64", "link-socket.arm64"].map((name) => [
      name,
      `plugins/cni/shim/built/${name}`,
    ]),
  ),
};
/** Other inputs of a bundle: the builders, and the lock file that npm writes when it changes the installed packages. */
const besides = [
  "cli/bundle/build.ts",
  "cli/bundle/page.ts",
  "cli/bundle/reach.ts",
  "node_modules/.package-lock.json",
];

/** pino is CommonJS, so every process would load its transports and its redaction, which daemon/process/log.ts does not use. */
const leanPino: Plugin = {
  name: "lean pino",
  load: {
    filter: { id: /\/node_modules\/pino\/lib\/(?:transport|multistream|redaction)\.js$/ },
    handler: () => "module.exports = undefined;",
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
    await write(realpathSync(root), directory);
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
  const commandInputs: Plugin = {
    name: "inputs of commands",
    generateBundle(_, files) {
      const chunks = Object.values(files).filter((file) => file.type === "chunk");
      mkdirSync(join(directory, commandInputsFolder));
      for (const [command, unreached] of unreachedByCommand(chunks, (id) => this.getModuleInfo(id))) {
        const list = [...inputs.values()].filter(([path]) => !unreached.has(join(root, path)));
        writeFileSync(join(directory, commandInputsFolder, `${command}.json`), JSON.stringify(list));
      }
    },
  };
  const { output } = await build({
    cwd: root,
    input: entries,
    platform: "node",
    tsconfig: false,
    // The ES modules of a package that has both: unused parts can be left out, which halves the X.509 library.
    resolve: { mainFields: ["module", "main"] },
    // grpc-js needs it only for services that Heddle does not use.
    external: ["@grpc/proto-loader"],
    treeshake: { moduleSideEffects: (_, isExternal) => (isExternal ? false : undefined) },
    // An inlined constant would hide its source from reach.ts.
    optimization: { inlineConst: false },
    plugins: [ownSources(root, read), leanPino, commandInputs],
    checks: { pluginTimings: false },
    // The bundle would look for a missing package at run time.
    onLog: (level, log, report) => report(log.code === "UNRESOLVED_IMPORT" ? "error" : level, log),
    write: false,
    output: {
      dir: root,
      format: "cjs",
      strict: true,
      // A chunk that launch.ts runs cannot call `import()`, so the first file of each thread does that for all.
      dynamicImportInCjs: false,
      intro: ({ isEntry }) => (isEntry ? "globalThis.$import ??= (url) => import(url);" : ""),
      entryFileNames: "[name].cjs",
      chunkFileNames: "[name]-[hash].cjs",
      // V8 keeps the text of every loaded file, with two bytes per character unless it is ASCII. Names stay, for stack traces
      // and profiles, and because cli/program.ts finds a definition by the name of its function.
      minify: {
        mangle: false,
        compress: { keepNames: { function: true, class: true } },
        codegen: { asciiOnly: true },
      },
      comments: false,
      sourcemap: "hidden",
      sourcemapExcludeSources: true,
    },
  });
  const page = await buildPage(root, read);
  const files = [
    ...output.map((file) => [file.fileName, file.type === "chunk" ? file.code : file.source] as const),
    ...Object.entries(copied).map(([name, path]) => [name, read(path)] as const),
    ...Object.entries(page.files).map(([name, text]) => [`ui/${name}`, text] as const),
  ];
  const hash = files.reduce((sum, [name, content]) => sum.update(name).update(content), createHash("sha256"));
  const digest = hash.digest("hex").slice(0, 16);
  mkdirSync(join(directory, digest, "ui"), { recursive: true });
  for (const [name, content] of files) writeFileSync(join(directory, digest, name), content);
  writeFileSync(join(directory, "heddle.cjs"), `require("./${digest}/launch.cjs").launch();\n`);
  const modules = output.flatMap((file) => (file.type === "chunk" ? file.moduleIds.filter(isAbsolute) : []));
  const sources = [...modules.map((path) => relative(root, path)), ...page.sources];
  writeFileSync(join(directory, sourcesFile), JSON.stringify(sources));
  writeFileSync(join(directory, inputsFile), JSON.stringify([...inputs.values()]));
}

/**
 * Reads the sources with `read`, which takes a path relative to the project. Each thread gets stacks.ts, and imports of a computed
 * path go to `$import`.
 */
function ownSources(root: string, read: (path: string) => Buffer): Plugin {
  const stacks = `import ${JSON.stringify(join(root, "cli/bundle/stacks.ts"))};`;
  return {
    name: "own sources",
    load(file) {
      const path = relative(root, file);
      if (!file.startsWith(root) || path.includes("node_modules/")) return undefined;
      const text = read(path)
        .toString()
        .replace(/\bawait import\((?!\s*")/g, () => "await $import(");
      return Object.values(threads).includes(path) ? stacks + text : text;
    },
  };
}

if (import.meta.main) await bundle(join(import.meta.dirname, "..", ".."));
