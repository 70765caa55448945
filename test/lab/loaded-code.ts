/** Records the code that a bundled process and its threads load: the chunks at once, and Node's own modules at the exit. */
import { mkdtempSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { sourcesOf } from "../../cli/bundle/source-lines.ts";

export interface LoadedCode {
  readonly codeKiB: number;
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
     process.on("exit", () => note(process.moduleLoadList.join("\\n")));`,
  );
  const noted = (kind: string) => [
    ...new Set(readFileSync(record, "utf8").match(new RegExp(`(?<=^(?:${kind}) ).+`, "gm"))),
  ];
  return {
    env: { NODE_OPTIONS: `--require ${recorder}` },
    read() {
      const chunks = noted("cached|compiled").map((url) => fileURLToPath(url));
      return {
        codeKiB: chunks.reduce((sum, path) => sum + statSync(path).size, 0) / 2 ** 10,
        sources: chunks.flatMap((path) => sourcesOf(dirname(path), basename(path))),
        compiled: noted("compiled"),
        builtins: noted("NativeModule"),
      };
    },
  };
}
