#!/usr/bin/env node
/** Entry point that runs the sources directly; `cli/heddle` prefers a bundle of them (`bundle/`). */
import { join } from "node:path";
import { keepCompiled } from "./compile-cache.ts";
import { hideSecrets } from "./process-name.ts";

hideSecrets();
keepCompiled(join(import.meta.dirname, ".."));
const { runProgram } = await import("./run-program.ts");
await runProgram();
