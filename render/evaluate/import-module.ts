/** Imports a module of the user's, saved in any encoding, and finds the line of a mistake in it. Call it once per thread. */
import { spawnSync } from "node:child_process";
import { registerHooks, stripTypeScriptTypes } from "node:module";
import { fileURLToPath, pathToFileURL } from "node:url";
import { readText } from "../../base/files/index.ts";
import { renderLimits } from "../limits.ts";
import { describeError, type Failure } from "./evaluate.ts";

/** Returns the default export. `sources` receives the texts of the module and of its imports, by path. */
export async function importModule(
  path: string,
  sources: Map<string, string>,
): Promise<{ readonly exported: unknown } | Failure> {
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
  try {
    const loaded: { readonly default?: unknown } = await import(pathToFileURL(path).href);
    return { exported: loaded.default };
  } catch (error) {
    const place = error instanceof SyntaxError ? placeOfSyntaxError(sources) : undefined;
    const described = describeError(error, sources.keys());
    const isMissing = /does not provide an export named/.test(described.message);
    const advice = isMissing ? "; if it is a type, write `import type`" : "";
    const message = `${described.message}${advice}`;
    return { at: path, ...(place && { at: place }), ...described, message };
  }
}

/** Looks only into files that Node has read before it failed. */
function placeOfSyntaxError(sources: ReadonlyMap<string, string>): string | undefined {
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

/**
 * Finds the line of a syntax error that Node reports without one, such as a name that is declared twice. Starts a second Node
 * that only parses the file, which takes a fraction of a second and happens only after an error.
 * `source` may have types. Returns undefined if it has no such error.
 */
function syntaxErrorLine(source: string): number | undefined {
  // Types become spaces, so lines keep their numbers.
  const input = stripTypeScriptTypes(source);
  const { stderr } = spawnSync(process.execPath, ["--check", "--input-type=module", "-"], {
    input,
    encoding: "utf8",
    timeout: renderLimits.moduleTimeoutMs,
    killSignal: "SIGKILL",
  });
  const line = /^\[stdin\]:(\d+)$/m.exec(stderr)?.[1];
  return line === undefined ? undefined : Number(line);
}
