/** Records the code that a bundled process and its threads load: the chunks at once, and Node's own modules at the exit. */
import { existsSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export interface LoadedCode {
  /** Paths relative to the project. */
  readonly sources: readonly string[];
  /** The chunks that were not in the code cache. */
  readonly compiled: readonly string[];
  /** For example `crypto` or `internal/modules/esm/loader`. */
  readonly builtins: readonly string[];
}

/** Returns the variables for one process, and a function that reads what it has loaded so far. */
export function recordLoadedCode(parent: string): {
  readonly env: Readonly<Record<string, string>>;
  read(): LoadedCode;
} {
  const directory = mkdtempSync(join(parent, "loaded-"));
  const record = join(directory, "record");
  const recorder = join(directory, "recorder.cjs");
  writeFileSync(
    recorder,
    `const note = (line) => require("node:fs").appendFileSync(${JSON.stringify(record)}, line + "\\n");
     const vm = require("node:vm");
     vm.Script = class extends vm.Script {
       constructor(source, options) {
         super(source, options);
         if (options?.filename) note((this.cachedDataRejected === false ? "cached " : "compiled ") + options.filename);
       }
     };
     const load = require.extensions[".js"];
     require.extensions[".js"] = (module, file) => {
       if (require("node:fs").existsSync(file + ".map")) note("required " + file);
       load(module, file);
     };
     process.on("exit", () => note(process.moduleLoadList.join("\\n")));`,
  );
  const noted = (kind: string) => [
    ...new Set(readFileSync(record, "utf8").match(new RegExp(`(?<=^(?:${kind}) ).+`, "gm"))),
  ];
  return {
    env: { NODE_OPTIONS: `--require ${recorder}` },
    read() {
      const chunks = noted("cached|compiled|required");
      return {
        sources: chunks.flatMap((path) => sourcesOf(`${path}.map`)),
        compiled: noted("compiled"),
        builtins: noted("NativeModule"),
      };
    },
  };
}

/** A chunk that only passes on the exports of others has no map. */
function sourcesOf(map: string): readonly string[] {
  return existsSync(map) ? JSON.parse(readFileSync(map, "utf8")).sources : [];
}
