/**
 * Finds the test files, and reads what each needs from its text and from that of the test tools that it imports. Imports
 * are not followed through the product. All paths are relative to the project's root.
 *
 * A test that starts a program imports `node:child_process`, and one that needs a network namespace imports
 * `test/world.ts` or a part of `test/lab`.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { listPaths, projectRoot } from "./rules/source-files.ts";

export interface TestModule {
  readonly path: string;
  readonly text: string;
  readonly imports: readonly string[];
}

export interface TestFile {
  readonly path: string;
  /** The file and all test code that it imports, directly or not. */
  readonly code: readonly TestModule[];
  /** `npm run check` runs it, outside of the sandbox. */
  readonly isRule: boolean;
  /** Stands beside its source, and needs neither a program nor a sandbox. */
  readonly isUnit: boolean;
  /** Replaces modules with `vi.mock`. */
  readonly isMocking: boolean;
  /** Replaces timers or other state of the process, which it therefore cannot share with other files. */
  readonly changesProcess: boolean;
}

const systemImport = /^(?:node:child_process|test\/world\.ts|test\/lab\/.*)$/;
const moduleChange = /\bvi\s*\.(?:mock|doMock|resetModules)\b/;
const processChange =
  /\bvi\s*\.(?:spyOn|stub\w+|useFakeTimers|setSystemTime)\b|\bprocess\.(?:env|on|once|emit|chdir|umask|exitCode)\b|\bglobalThis\b|\bsyncBuiltinESMExports\b/;
const importPattern =
  /^(?:import|export) (?!type )[^"';]*?from "([^"]+)"|^import "([^"]+)"|\bimport\("([^"]+)"\)/gm;

export function testFiles(): TestFile[] {
  const modules = new Map<string, TestModule>();
  return listPaths()
    .filter((path) => path.endsWith(".test.ts"))
    .map((path) => {
      const isRule = path.startsWith("test/rules/");
      // The rules need nothing, and have examples that look like imports.
      const code = isRule ? [] : withTools(path, modules);
      const imports = code.flatMap((each) => each.imports);
      return {
        path,
        code,
        isRule,
        isUnit: !path.startsWith("test/") && !imports.some((each) => systemImport.test(each)),
        isMocking: code.some(({ text }) => moduleChange.test(text)),
        changesProcess: code.some(({ text }) => processChange.test(text)),
      };
    });
}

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

function isTestCode(path: string): boolean {
  return path.endsWith(".ts") && (path.startsWith("test/") || path.endsWith(".test.ts"));
}

function readModule(path: string): TestModule {
  const text = readFileSync(join(projectRoot, path), "utf8");
  const imports = [...text.matchAll(importPattern)].map((match) => {
    const name = match[1] ?? match[2] ?? match[3] ?? "";
    return name.startsWith(".") ? join(path, "..", name) : name;
  });
  return { path, text, imports };
}
