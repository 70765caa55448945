/** Imports a module of the user's, saved in any encoding, and finds the line of a mistake in it. Call it once per thread. */
import { registerHooks } from "node:module";
import { fileURLToPath, pathToFileURL } from "node:url";
import { readText } from "../../base/files/index.ts";
import { describeError, type Failure } from "./evaluate.ts";
import { syntaxErrorLine } from "./syntax-error-line.ts";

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
