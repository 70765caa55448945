/**
 * Finds the entries of the cache (`test/lab/cache.ts`) that a test file needs, by the names in its code. A file sees only
 * these entries (`test/own-namespace.ts`), so a need that is missed here fails on every machine.
 */
import { existsSync } from "node:fs";
import type { CacheEntry } from "./lab/cache.ts";
import { compiledConsulTemplate } from "./lab/compiled-consul-template.ts";
import { compiledEtcd } from "./lab/compiled-etcd.ts";
import { buildable } from "./lab/compiled-go.ts";
import { compiledContainerd, compiledDocker } from "./lab/compiled-runtimes.ts";
import { containerDebian, manualDebian, minimalDebian } from "./lab/debian-root.ts";
import { hdfsJars, jobSystem } from "./lab/job-packages.ts";
import { oldestNpm } from "./lab/oldest-npm.ts";
import { condaPrograms, filesWithoutPrograms } from "./lab/programs.ts";
import { builtRelease, previous } from "./lab/releases.ts";
import { hostPackages } from "./lab/root/build.ts";
import { siteTools } from "./lab/site-tools.ts";
import type { TestFile } from "./test-files.ts";

/** These modules name entries without using them. */
const defining =
  /^test\/(?:lab\/(?:compiled-consul-template|compiled-etcd|compiled-runtimes|debian-root|job-packages|oldest-npm|programs|releases)|prerequisites)\.ts$/;

const compiled = [
  [/\bcompiledEtcd\b|\bclass (?:GrownFabric|EtcdMembers)\b/, compiledEtcd],
  [/\bcompiledContainerd\b/, compiledContainerd],
  [/\bcompiledDocker\b/, compiledDocker],
  [/\bcompiledConsulTemplate\b/, compiledConsulTemplate],
] as const;

const uses: readonly (readonly [use: RegExp, entries: () => CacheEntry | CacheEntry[]])[] = [
  [/\bmanualDebian\b/, () => manualDebian],
  [/\bcontainerDebian\b/, () => containerDebian],
  [/\bminimalDebian\b/, () => minimalDebian],
  [/\bjobSystem\b/, () => jobSystem],
  [/\bhdfsJars\b/, () => hdfsJars],
  [/\boldestNpm\b/, () => oldestNpm],
  [/\bsiteTools\b/, () => siteTools],
  ...compiled.map(([use, entry]) => [use, () => buildable(entry)] as const),
  [/\bprograms\(/, condaPrograms],
  [/\baddHost\(.*\broot: true\b/, hostPackages],
  [/\bprevious\b[^;]* from "[./a-z]*\/releases\.ts"/, () => builtRelease(previous)],
];

export function prerequisitesOf(file: TestFile): CacheEntry[] {
  const texts = textsOf(file);
  return uses.flatMap(([use, entries]) => (texts.some((text) => use.test(text)) ? entries() : []));
}

/** Returns the names in the file's calls of `programs` (`test/lab/programs.ts`). */
export function programsOf(file: TestFile): string[] {
  const calls = textsOf(file).flatMap((text) => text.match(/\bprograms\([^)]*\)/g) ?? []);
  return [...new Set(calls.join("").match(/(?<=")[a-z][a-z-]*(?=")/g))].toSorted();
}

/** Returns the files that cannot run with the cache as it is, each with the programs that it lacks. */
export function filesLeftOut(files: readonly TestFile[]): Map<string, string[]> {
  const leftOut = filesWithoutPrograms(new Map(files.map((file) => [file.path, programsOf(file)])));
  for (const [use, entry] of compiled)
    for (const file of existsSync(entry.path) ? [] : files)
      if (textsOf(file).some((text) => use.test(text))) leftOut.set(file.path, ["go (in PATH)"]);
  return leftOut;
}

function textsOf({ code }: TestFile): string[] {
  return code.filter(({ path }) => !defining.test(path)).map(({ text }) => text);
}
