/** Compares the committed object with its source. The object names the hash of its source and its compiler. */
import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { readObjectFile } from "../../../kernel/bpf/elf.ts";

const committed = readFileSync(join(import.meta.dirname, "flow-cache.o"));
const inSource = (name: string) => join(import.meta.dirname, "bpf", name);

function originOf(object: Buffer): { source: string | undefined; compiler: string | undefined } {
  const [, source, compiler] = /source ([0-9a-f]{64}), clang ([^\0]+)/.exec(object.toString("latin1")) ?? [];
  return { source, compiler };
}

/** Other versions of clang choose other instructions, but the same maps and programs. */
function outlineOf(object: Buffer) {
  const { maps, programs } = readObjectFile(object);
  const byName = (a: { name: string }, b: { name: string }) => a.name.localeCompare(b.name);
  return { maps: maps.toSorted(byName), programs: programs.map(({ name }) => name).toSorted() };
}

test("the object is what `npm run generate` makes: byte for byte with the same clang", () => {
  const directory = mkdtempSync(join(tmpdir(), "heddle-bpf-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  execFileSync("sh", [inSource("generate"), join(directory, "flow-cache.o")]);
  const fresh = readFileSync(join(directory, "flow-cache.o"));
  const advice = "run `npm run generate`";
  expect(originOf(committed).source, advice).toMatch(originOf(fresh).source ?? "the hash of the source");
  const isSameCompiler = originOf(fresh).compiler === originOf(committed).compiler;
  const compared = isSameCompiler ? (object: Buffer) => hash("sha256", object) : outlineOf;
  expect(compared(committed), advice).toEqual(compared(fresh));
});

test("the reader finds programs and maps, and every use of a map names one of them", () => {
  const { maps, programs } = readObjectFile(committed);
  expect(outlineOf(committed).programs).toEqual(["heddle_arrive", "heddle_leave"]);
  expect(maps).toContainEqual({
    name: "settings",
    type: 2,
    keyBytes: 4,
    valueBytes: 32,
    entriesMax: 1,
    flags: 0,
  });
  const used = new Set(programs.flatMap(({ mapUses }) => mapUses.map(({ map }) => map)));
  expect(used).toEqual(new Set(maps.map(({ name }) => name)));
});

test.each([
  ["is empty", Buffer.alloc(0)],
  ["is text", Buffer.from("version https://git-lfs.github.com/spec/v1\n".repeat(3))],
  ["ends in its header", committed.subarray(0, 30)],
  ["is truncated", committed.subarray(0, committed.length - 1)],
])("the reader refuses an object that %s", (_, file) => {
  expect(() => readObjectFile(file)).toThrow(expect.objectContaining({ code: "KERNEL_BAD_MESSAGE" }));
});
