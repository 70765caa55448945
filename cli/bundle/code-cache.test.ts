import {
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { CodeCache } from "./code-cache.ts";

let parent: string;

beforeEach(() => {
  parent = mkdtempSync(join(tmpdir(), "heddle-code-cache-"));
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
});
afterEach(() => {
  vi.useRealTimers();
  rmSync(parent, { recursive: true, force: true });
});

/** Runs the chunks as a new process would, and returns the names of those that came from the cache. */
function cachedOf(chunks: readonly string[], bundle = "one", directory = parent): readonly string[] {
  const compile = new CodeCache(directory, bundle).open("first.js");
  const cached = chunks.filter((name) => {
    const script = compile(name, JSON.stringify(name), name);
    expect(script.runInThisContext()).toBe(name);
    return script.cachedDataRejected === false;
  });
  vi.runAllTimers();
  return cached;
}

test("the second run takes its code from the cache", () => {
  expect(cachedOf(["a", "b"])).toEqual([]);
  expect(cachedOf(["a", "b"])).toEqual(["a", "b"]);
});

test("a run that adds a chunk keeps the chunks that it did not load", () => {
  cachedOf(["a", "b"]);
  expect(cachedOf(["a", "c"])).toEqual(["a"]);
  expect(cachedOf(["a", "b", "c"])).toEqual(["a", "b", "c"]);
});

test("the first run uses precompiled chunks, and leaves a file that replaces them", () => {
  new CodeCache(parent, "one").precompile("a", '"a"', "a");
  vi.runAllTimers();
  expect(cachedOf(["a"])).toEqual(["a"]);
  for (const file of globSync(`${parent}/*/*.pre`)) rmSync(file);
  expect(cachedOf(["a"])).toEqual(["a"]);
});

test("another kind of process gets no code of this one", () => {
  new CodeCache(parent, "one", "agent").open("first.js")("a", '"a"', "a");
  vi.runAllTimers();
  expect(cachedOf(["a"])).toEqual([]);
});

test("the first run that lasts adds its functions to the file of a run that has ended at once", () => {
  const run = (lasts: boolean) => {
    const earlier = process.listeners("exit");
    const source = `0, function work() { return [${"Math.random(),".repeat(200)}]; }`;
    const work = new CodeCache(parent, "one").open("first.js")("a", source, "a").runInThisContext();
    if (lasts) {
      work();
      vi.runAllTimers();
    }
    for (const atExit of process.listeners("exit")) if (!earlier.includes(atExit)) atExit(0);
    const { size, ino } = statSync(globSync(`${parent}/*/first.js.*`)[0] ?? "");
    return { size, ino };
  };
  const short = run(false);
  expect(run(false)).toEqual(short);
  const long = run(true);
  expect(long.size).toBeGreaterThan(short.size + 1000);
  expect(run(true)).toEqual(long);
});

test("another bundle gets no code of this one", () => {
  cachedOf(["a"]);
  expect(cachedOf(["a"], "two")).toEqual([]);
});

test.each([
  ["is empty", () => Buffer.alloc(0)],
  ["is truncated", (content: Buffer) => content.subarray(0, -1)],
  ["has other bytes", (content: Buffer) => content.fill(0xff, content.length - 16)],
])("a file that %s is ignored and replaced", (_, damaged) => {
  cachedOf(["a"]);
  const file = join(parent, readdirSync(parent, { recursive: true, encoding: "utf8" }).at(-1) ?? "");
  writeFileSync(file, damaged(readFileSync(file)));
  expect(cachedOf(["a"])).toEqual([]);
  expect(cachedOf(["a"])).toEqual(["a"]);
});

test("code runs where no cache can be written", () => {
  writeFileSync(join(parent, "file"), "");
  for (const _ of [1, 2]) expect(cachedOf(["a"], "one", join(parent, "file"))).toEqual([]);
});

test("the first write for a bundle removes the old caches of other bundles, and nothing else", () => {
  for (const name of ["bundle-old", "bundle-recent", "v24"]) mkdirSync(join(parent, name));
  for (const name of ["bundle-old", "v24"]) utimesSync(join(parent, name), 0, 0);
  cachedOf(["a"]);
  expect(readdirSync(parent).filter((name) => /old|recent|v24/.test(name))).toEqual(["bundle-recent", "v24"]);
});
