/**
 * `npm run check`: runs all checks that need no running fabric, one after the other. The argument `tools` or `rules`
 * selects a part of them.
 */
import { spawnSync } from "node:child_process";
import { projectRoot } from "./rules/source-files.ts";

type Step = readonly [title: string, command: readonly string[]];

const tools: readonly Step[] = [
  ["types", ["tsc"]],
  ["types of the web page", ["tsc", "--build", "web"]],
  ["format and lint", ["biome", "ci", "--colors=off", "--diagnostic-level=warn", "."]],
  ["promises", ["oxlint", "--type-aware", "--quiet"]],
];
const rules: readonly Step[] = [["rules", ["vitest", "run", "test/rules/"]]];
const part = process.argv[2];
const steps = [...(part === "rules" ? [] : tools), ...(part === "tools" ? [] : rules)];

let failed = 0;
for (const [title, [program = "", ...args]] of steps) {
  const startMs = performance.now();
  const result = spawnSync(program, args, {
    cwd: projectRoot,
    encoding: "utf8",
    env: { ...process.env, NO_COLOR: "1", FORCE_COLOR: undefined },
  });
  const ok = result.status === 0;
  process.stdout.write(`${ok ? "ok  " : "FAIL"} ${title} (${Math.round(performance.now() - startMs)} ms)\n`);
  if (ok) continue;
  failed++;
  process.stdout.write(`${result.error?.message ?? ""}${result.stdout ?? ""}${result.stderr ?? ""}`);
}
process.exitCode = failed === 0 ? 0 : 1;
