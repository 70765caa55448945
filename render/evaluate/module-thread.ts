/**
 * The thread that loads a module of the user's and runs it for each request. A new thread starts for each version of the
 * files, because Node imports a file only once.
 */
import { registerHooks } from "node:module";
import { fileURLToPath, pathToFileURL } from "node:url";
import { parentPort, workerData } from "node:worker_threads";
import { readText } from "../../base/files/index.ts";
import type { Render } from "../author.ts";
import { describeError, evaluate, type Failure, type Outcome } from "./evaluate.ts";
import type { ModuleReply, ModuleRequest, ModuleThreadData } from "./protocol.ts";
import { syntaxErrorLine } from "./syntax-error-line.ts";

const { path } = workerData as ModuleThreadData;
/** Texts of the module and of its imports, by path. */
const sources = new Map([[path, ""]]);

registerHooks({
  load: (url, context, next) => {
    const isOwn = url.startsWith("file:") && !url.includes("/node_modules/");
    if (!isOwn || !/\.m?[jt]s$/.test(url) || context.format === "commonjs") return next(url, context);
    const file = fileURLToPath(url);
    // Noted first, so that a file which cannot be read is watched, too.
    sources.set(file, "");
    const source = readText("module", file);
    sources.set(file, source);
    // This format also gives syntax errors in JavaScript a line, and needs no package.json.
    return { format: "module-typescript", source, shortCircuit: true };
  },
});

/** Resolves to the module's function, or to the reason why there is none. */
async function load(): Promise<Render | Outcome> {
  try {
    const loaded: { readonly default?: unknown } = await import(pathToFileURL(path).href);
    if (typeof loaded.default === "function") return loaded.default as Render;
    return failed({
      message: "it has no function as its default export; add `export default render`",
      at: path,
    });
  } catch (error) {
    const place = error instanceof SyntaxError ? placeOfSyntaxError() : undefined;
    const described = describeError(error, sources.keys());
    const isMissing = /does not provide an export named/.test(described.message);
    const advice = isMissing ? "; if it is a type, write `import type`" : "";
    const message = `${described.message}${advice}`;
    return failed({ at: path, ...(place && { at: place }), ...described, message });
  }
}

/** Looks only into files that Node has read before it failed. */
function placeOfSyntaxError(): string | undefined {
  for (const [file, source] of sources) {
    try {
      const line = syntaxErrorLine(source);
      if (line !== undefined) return `${file}:${line}`;
    } catch {
      // An error in the types, whose place Node reports itself.
    }
  }
  return undefined;
}

function failed(why: Failure): Outcome {
  return { queries: undefined, result: { kind: "failed", ...why } };
}

const loading = load();

async function answer(data: ModuleRequest): Promise<void> {
  const loaded = await loading;
  const outcome = typeof loaded === "function" ? await evaluate(loaded, data, sources.keys()) : loaded;
  parentPort?.postMessage({ outcome, files: [...sources.keys()] } satisfies ModuleReply);
}

parentPort?.on("message", (data: ModuleRequest) => void answer(data));
