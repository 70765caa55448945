/** `npm run check`: runs the types, the linters and the rules, one after the other. */
import { spawnSync } from "node:child_process";
import { installFor } from "../packaging/setup/packages.ts";
import { projectRoot } from "./rules/source-files.ts";

type Step = readonly [title: string, command: readonly string[]];

const steps: readonly Step[] = [
  ["types", ["tsc"]],
  ["types of the web page", ["tsc", "--build", "web"]],
  ["format and lint", ["biome", "ci", "--colors=off", "--diagnostic-level=warn", "."]],
  ["promises", ["oxlint", "--type-aware", "--quiet"]],
  ["rules", ["vitest", "run", "test/rules/"]],
];

// One rule follows the README, which starts Heddle. Without root, that rule fails and says why.
if (process.getuid?.() === 0) installFor("demo");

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
