/**
 * Sorts test files into the groups that the Vitest configurations run. All paths are relative to the project's root.
 *
 * The text of a file and of the test tools that it imports decides; imports are not followed through the product.
 * A test that starts a program imports `node:child_process`, and one that needs a network namespace imports
 * `test/world.ts` or a part of `test/lab`.
 */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";

export interface TestFiles {
  /** Unit tests that can share a process with others. Loading the modules again would take most of their time. */
  readonly sharedUnit: string[];
  /** Unit tests that need their own process, because they replace timers or other state of the process. */
  readonly isolatedUnit: string[];
  /** Unit tests that replace modules with `vi.mock`. */
  readonly mockingUnit: string[];
  /** System tests that do so. */
  readonly mockingSystem: string[];
  /** The other tests of `npm test`. Most of them need the sandbox. */
  readonly system: string[];
  /** The files of `test/long`, and the files that mark some of their tests with `test/suite.ts`. */
  readonly long: string[];
  /** The files that need programs of `test/lab/programs.ts`, with the names of these. */
  readonly programs: Map<string, readonly string[]>;
}

const root = join(import.meta.dirname, "..");
const skippedFolders = new Set(["node_modules", "dist", ".git"]);
/** Long searches, and tests that wait for real leases and certificates to expire. They do not count as unit tests. */
const slowFiles = new Set([
  "control/control.test.ts",
  "control/trust/authority.test.ts",
  "dns/fast/cached-replies.test.ts",
  "dns/wire/codec.test.ts",
  "ipam/uniqueness.test.ts",
]);
const systemImport = /^(?:node:child_process|test\/world\.ts|test\/lab\/.*)$/;
const moduleChange = /\bvi\s*\.(?:mock|doMock|resetModules)\b/;
const processChange =
  /\bvi\s*\.(?:spyOn|stub\w+|useFakeTimers|setSystemTime)\b|\bprocess\.(?:env|on|once|emit|chdir|umask|exitCode)\b|\bglobalThis\b|\bsyncBuiltinESMExports\b/;
const importPattern =
  /^(?:import|export) (?!type )[^"';]*?from "([^"]+)"|^import "([^"]+)"|\bimport\("([^"]+)"\)/gm;

interface TestModule {
  readonly text: string;
  readonly imports: readonly string[];
}

export function testFiles(): TestFiles {
  const modules = new Map<string, TestModule>();
  const files: TestFiles = {
    sharedUnit: [],
    isolatedUnit: [],
    mockingUnit: [],
    mockingSystem: [],
    system: [],
    long: [],
    programs: new Map(),
  };
  const paths = globSync("**/*.test.ts", { cwd: root, exclude: (name) => skippedFolders.has(name) });
  for (const path of paths.toSorted()) {
    // `npm run check` runs the rules.
    if (path.startsWith("test/rules/")) continue;
    const code = withTools(path, modules);
    const imports = code.flatMap((each) => each.imports);
    if (path.startsWith("test/long/") || imports.includes("test/suite.ts")) files.long.push(path);
    if (imports.includes("test/lab/programs.ts")) files.programs.set(path, programsIn(code));
    if (path.startsWith("test/long/")) continue;
    const isMocking = code.some(({ text }) => moduleChange.test(text));
    if (path.startsWith("test/") || slowFiles.has(path) || imports.some((each) => systemImport.test(each)))
      (isMocking ? files.mockingSystem : files.system).push(path);
    else if (isMocking) files.mockingUnit.push(path);
    else if (code.some(({ text }) => processChange.test(text))) files.isolatedUnit.push(path);
    else files.sharedUnit.push(path);
  }
  return files;
}

/** Returns a test file and all test code that it imports, directly or not. */
function withTools(path: string, cache: Map<string, TestModule>): readonly TestModule[] {
  const paths = new Set([path]);
  const found: TestModule[] = [];
  for (const each of paths) {
    const module = cache.get(each) ?? readModule(each);
    cache.set(each, module);
    found.push(module);
    for (const imported of module.imports.filter(isTestCode)) paths.add(imported);
  }
  return found;
}

function programsIn(code: readonly TestModule[]): string[] {
  const calls = code.flatMap(({ text }) => text.match(/\bprograms\([^)]*\)/g) ?? []);
  return [...new Set(calls.join("").match(/(?<=")[a-z][a-z-]*(?=")/g))].toSorted();
}

function isTestCode(path: string): boolean {
  return path.endsWith(".ts") && (path.startsWith("test/") || path.endsWith(".test.ts"));
}

function readModule(path: string): TestModule {
  const text = readFileSync(join(root, path), "utf8");
  const imports = [...text.matchAll(importPattern)].map((match) => {
    const name = match[1] ?? match[2] ?? match[3] ?? "";
    return name.startsWith(".") ? join(path, "..", name) : name;
  });
  return { text, imports };
}
