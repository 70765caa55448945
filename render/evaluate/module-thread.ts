/**
 * The thread that loads a module of the user's and runs it for each request. A new thread starts for each version of the
 * files, because Node imports a file only once.
 */
import { parentPort, workerData } from "node:worker_threads";
import { detach } from "../../base/defects/index.ts";
import type { Render } from "../author.ts";
import { evaluate, type Failure, type Outcome } from "./evaluate.ts";
import { importModule } from "./import-module.ts";
import type { ModuleReply, ModuleRequest, ModuleThreadData } from "./protocol.ts";

const { path } = workerData as ModuleThreadData;
/** Texts of the module and of its imports, by path. */
const sources = new Map([[path, ""]]);

/** Resolves to the module's function, or to the reason why there is none. */
async function load(): Promise<Render | Outcome> {
  const outcome = await importModule(path, sources);
  if (!("exported" in outcome)) return failed(outcome);
  if (typeof outcome.exported === "function") return outcome.exported as Render;
  return failed({
    message: "it has no function as its default export; add `export default render`",
    at: path,
  });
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

parentPort?.on("message", (data: ModuleRequest) => detach("evaluate a template", answer(data)));
