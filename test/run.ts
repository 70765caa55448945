/** `npm test`: installs the packages of the selected tests, builds what they need, and starts Vitest in a sandbox. */
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseCLI } from "vitest/node";
import { messageOf } from "../base/errors/index.ts";
import { installFor } from "../packaging/setup/packages.ts";
import { purposeOf } from "./declared-programs.ts";
import { fillCache } from "./lab/cache.ts";
import { canPreferGroups } from "./lab/control-groups.ts";
import { describeMissing } from "./lab/programs.ts";
import { type PlannedFile, plannedFiles } from "./plan.ts";
import { filesLeftOut, prerequisitesOf } from "./prerequisites.ts";
import { recordSeconds } from "./recorded-seconds.ts";
import { outcomeVariable, recordVariable, secondRunVariable } from "./result-recorder.ts";
import { currentCommit, Results } from "./results.ts";
import { projectRoot } from "./rules/source-files.ts";
import { type FirstRun, type Outcome, repeatFailed } from "./second-run.ts";
import { tiersNamed, tiersVariable } from "./tiers.ts";
import { checkSandboxPrivileges, runInSandbox } from "./world.ts";

const usage = `npm test                          run the tier quick
npm test -- ipam/                 run the files of any tier whose path contains this text
npm test -- --tier landing        run another tier: landing, share1 to share8, share (that of test/landing-share), shares or all
npm test -- --continue            leave out the files whose last run has passed, and end with the verdict
npm test -- --once                do not run a failed file once more
npm test -- --record              also write the measured seconds into test/seconds.json

Other options go to Vitest, such as -t TITLE; \`npx vitest --help\` lists them.
`;

async function main(words: readonly string[]): Promise<number> {
  if (words.includes("--help") || words.includes("-h")) {
    process.stdout.write(usage);
    return 0;
  }
  const names: string[] = [];
  const args: string[] = [];
  const own = new Set<string>();
  const rest = words.values();
  for (const word of rest) {
    if (word === "--once") continue;
    if (word === "--record" || word === "--continue") own.add(word);
    else if (word === "--tier") names.push(rest.next().value ?? "");
    else if (word.startsWith("--tier=")) names.push(word.slice("--tier=".length));
    else args.push(word);
  }
  const { filter, options } = parseCLI(["vitest", "run", ...args]);
  const files = select(names, filter);
  const isWhole = options.testNamePattern === undefined && !filter.some((each) => /:\d+$/.test(each));
  if (!isWhole) {
    if (own.size === 0) return (await run(files, args)).status;
    throw new Error(`read ${[...own][0]}: only whole files have results; remove -t and line numbers`);
  }

  process.env[recordVariable] = currentCommit();
  const results = new Results();
  const paths = files.map(({ path }) => path);
  const done = own.has("--continue") ? results.passed(paths) : new Map();
  const open = files.filter(({ path }) => !done.has(path));
  if (done.size > 0) process.stdout.write(`${done.size} of ${files.length} files have passed already.\n`);
  const argsFor = (chosen: readonly string[]) => [
    ...args.filter((each) => !filter.includes(each)),
    ...chosen.map((path) => join(projectRoot, path)),
  ];
  const runAlone = (path: string) => {
    process.env[secondRunVariable] = "1";
    return runVitest(argsFor([path])).status;
  };
  const write = (text: string) => process.stdout.write(text);
  let status = 0;
  if (open.length > 0) {
    const first = await run(open, done.size > 0 ? argsFor(open.map(({ path }) => path)) : args);
    status = words.includes("--once") ? first.status : repeatFailed(first, runAlone, write);
  }
  const passed = results.passed(paths);
  if (own.has("--record")) recordSeconds(passed);
  if (!own.has("--continue") && !names.includes("all")) return status;
  process.stdout.write(results.verdict(paths));
  return status || Number(passed.size < files.length);
}

/** `args` must select these files among those of their tiers. */
async function run(files: readonly PlannedFile[], args: readonly string[]): Promise<FirstRun> {
  checkSandboxPrivileges();
  const selected = [...new Set(files.map(({ tier }) => tier))];
  installFor(purposeOf(selected));
  await fillCache(files.flatMap(prerequisitesOf));
  const leftOut = filesLeftOut(files);
  if (leftOut.size > 0 && process.env["HEDDLE_TEST_PROGRAMS_REQUIRED"] === "1")
    throw new Error(describeMissing(leftOut));

  if (files.some(({ company }) => company === "preferred") && !canPreferGroups())
    process.stderr.write(
      "This machine's control groups have no `cpu` controller, so files marked `preferred` get no preference. Run one alone if it misses a time limit.\n",
    );

  process.env[tiersVariable] = selected.join();
  const ended = runVitest(args);
  if (leftOut.size > 0) process.stderr.write(`${describeMissing(leftOut)}\n`);
  return ended;
}

function runVitest(args: readonly string[]): FirstRun {
  const folder = mkdtempSync(join(tmpdir(), "heddle-outcome-"));
  const file = join(folder, "outcome.json");
  process.env[outcomeVariable] = file;
  try {
    const vitest = [process.execPath, "node_modules/vitest/vitest.mjs", "run", "--project=!rules"];
    const status = runInSandbox([...vitest, ...args]);
    const outcome = existsSync(file) ? (JSON.parse(readFileSync(file, "utf8")) as Outcome) : undefined;
    return { status, outcome };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** @throws if a filter selects nothing, because a mistyped path beside a right one would go unnoticed */
function select(names: readonly string[], filters: readonly string[]): PlannedFile[] {
  const fallback = filters.length > 0 ? "all" : "quick";
  const chosen = (names.length > 0 ? names : [fallback]).flatMap(tiersNamed);
  const isChosen = ({ isRule, tier }: PlannedFile) => !isRule && chosen.includes(tier);
  const files = plannedFiles();
  if (filters.length === 0) return files.filter(isChosen);
  return filters.flatMap((filter) => {
    // Vitest matches anywhere in the path, in any case, and without a line number.
    const part = filter
      .replace(`${projectRoot}/`, "")
      .replace(/^\.\/|:\d+$/g, "")
      .toLowerCase();
    const found = files.filter(({ path }) => path.includes(part));
    if (found.some(isChosen)) return found.filter(isChosen);
    throw new Error(`select ${filter}: ${whyNotChosen(found[0])}`);
  });
}

function whyNotChosen(file: PlannedFile | undefined): string {
  if (!file) return "no test file has this path; `npm run test:plan` lists the files";
  if (file.isRule) return `${file.path} is a rule; run \`npm run check\`, or \`npx vitest run ${file.path}\``;
  return `${file.path} is in the tier ${file.tier}; name that tier, or none`;
}

process.chdir(projectRoot);
try {
  process.exitCode = await main(process.argv.slice(2));
} catch (error) {
  process.stderr.write(`${messageOf(error)}\n`);
  process.exitCode = 1;
}
