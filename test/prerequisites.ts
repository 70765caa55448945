/**
 * Finds the entries of the cache (`test/lab/cache.ts`) that a test file needs, by the names in its code. A file sees only
 * these entries (`test/own-namespace.ts`), so a need that is missed here fails on every machine.
 */
import type { CacheEntry } from "./lab/cache.ts";
import { compiledEtcd } from "./lab/compiled-etcd.ts";
import { containerDebian, manualDebian, minimalDebian } from "./lab/debian-root.ts";
import { condaPrograms } from "./lab/programs.ts";
import { builtRelease, earlierReleases, previous } from "./lab/releases.ts";
import { hostPackages } from "./lab/root/build.ts";
import type { TestFile } from "./test-files.ts";

/** These modules name entries without using them. */
const defining = /^test\/(?:lab\/(?:compiled-etcd|debian-root|programs|releases)|prerequisites)\.ts$/;

const uses: readonly (readonly [use: RegExp, entries: () => CacheEntry | CacheEntry[]])[] = [
  [/\bmanualDebian\b/, () => manualDebian],
  [/\bcontainerDebian\b/, () => containerDebian],
  [/\bminimalDebian\b/, () => minimalDebian],
  [/\bcompiledEtcd\b/, () => compiledEtcd],
  [/\bprograms\(/, condaPrograms],
  [/\baddHost\(.*\broot: true\b/, hostPackages],
  [/\bprevious\b[^;]* from "[./a-z]*\/releases\.ts"/, () => builtRelease(previous)],
  ...earlierReleases.map(
    (release) =>
      [new RegExp(`earlierRelease\\("${release.version}"\\)`), () => builtRelease(release)] as const,
  ),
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

function textsOf({ code }: TestFile): string[] {
  return code.filter(({ path }) => !defining.test(path)).map(({ text }) => text);
}
