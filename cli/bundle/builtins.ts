/**
 * Provides Node's modules through `process.getBuiltinModule`, because `import` reads every property, and reading those of
 * node:http loads undici.
 *
 * Each importer gets its own module of constants, of which the bundler keeps those in use. A shared CommonJS object would be
 * copied for each importer, with a getter per property: 17,000 getters and 3 MB in an agent.
 */
import { isBuiltin } from "node:module";
import type { Plugin } from "esbuild";

/** Functions that load their module at the first call. Most commands import one of them and never call it. */
const deferred: Readonly<Record<string, readonly string[]>> = {
  "node:crypto": ["createHash", "hash", "randomBytes", "randomInt", "randomUUID"],
};
/** Modules whose default export loads them at its first use. Commander imports this one for a feature that Heddle does not use. */
const deferredDefaults = ["node:child_process"];

export const plainBuiltins: Plugin = {
  name: "plain builtins",
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^[a-z:/_0-9]+$/ }, ({ path, kind, importer }) => {
      if (!isBuiltin(path)) return undefined;
      if (kind === "dynamic-import") return { path, external: true };
      if (kind === "require-call") return { path, namespace: "required" };
      return { path, namespace: "imported", suffix: `?${importer}`, sideEffects: false };
    });
    onLoad({ filter: /.*/, namespace: "required" }, ({ path }) => ({
      contents: `module.exports = ${moduleOf(path)};`,
    }));
    onLoad({ filter: /.*/, namespace: "imported" }, ({ path }) => {
      const names = Object.keys(process.getBuiltinModule(path) ?? {});
      const module = moduleOf(path);
      const constants = names.map((name) =>
        deferred[path]?.includes(name)
          ? `let $${name}; export const ${name} = (...all) => ($${name} ??= ${module}.${name})(...all);`
          : `export const ${name} = ${pure(`${module}.${name}`)};`,
      );
      const whole = deferredDefaults.includes(path)
        ? `new Proxy({}, { get: (_, name) => ${module}[name] })`
        : module;
      return { contents: [`export default ${pure(whole)};`, ...constants].join("\n") };
    });
  },
};

/** Returns the name of the module if a source of a source map is one of this plugin's. */
export function builtinOf(source: string): string | undefined {
  return /^(?:imported|required):(.+)/.exec(source)?.[1];
}

const moduleOf = (path: string) => `process.getBuiltinModule(${JSON.stringify(path)})`;

/** Lets the bundler drop an expression whose value is unused. */
const pure = (expression: string) => `/* @__PURE__ */ (() => ${expression})()`;
