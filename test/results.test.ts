/** The record of results, on a small project in a temporary folder. */
import {
  appendFileSync,
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { Results } from "./results.ts";
import type { TestFile } from "./test-files.ts";
import { TestedTree } from "./tested-tree.ts";

const testFile = (path: string, text: string) => ({ path, code: [{ path, text }] }) as unknown as TestFile;
const guide = testFile("guide.test.ts", 'follow("guides/dns.md");');
const tutorials = testFile("tutorials.test.ts", 'readdirSync("docs/tutorials");');
const plain = testFile("plain.test.ts", "/** As in docs/guides/dns.md. */");
const files = [guide, tutorials, plain];
const pass = { seconds: 7, failures: [] };
const fail = { seconds: 9, failures: ["- plain.test.ts > adds\n    expected 2\n"] };

let root: string;
let paths: Set<string>;
let edits = 0;

function write(path: string, text: string): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text);
  utimesSync(join(root, path), 0, ++edits);
  paths.add(path);
}

const open = (env = {}) =>
  new Results(new TestedTree(root, [...paths].toSorted(), env), join(root, "results"));
const passAll = (results = open()) => results.add(files.map((file) => [file, pass]));
const passed = (env = {}) => [...open(env).passed(files).keys()];

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "heddle-results-"));
  paths = new Set();
  for (const path of ["main.ts", "test/plan.ts", "docs/guides/dns.md", "docs/reference/dns.md"])
    write(path, "");
});
afterEach(() => rmSync(root, { recursive: true }));

test("a later run continues with the files that have not passed", () => {
  open().add([[guide, pass]]);
  expect(open().passed(files)).toEqual(new Map([[guide.path, 7]]));
  expect(open().verdict(files)).toMatch(/^1 of 3 files passed on this tree \(\w{12}\); 2 did not run\n$/);
  passAll();
  expect(open().verdict(files)).toMatch(/^3 of 3 files passed on this tree \(\w{12}\)\n$/);
});

test("a failure is printed even after a later pass, and a later failure ends a pass", () => {
  open().add([[plain, fail]], new Date("2027-01-01T10:20:30Z"));
  passAll();
  expect(
    open()
      .verdict(files)
      .replace(/ \(\w+\)/, ""),
  ).toBe(`plain.test.ts failed at 2027-01-01 10:20 UTC, and passed later:
- plain.test.ts > adds
    expected 2
3 of 3 files passed on this tree; 1 passed only after a failure
`);
  open().add([[plain, fail]]);
  expect(open().verdict(files)).toMatch(/\n2 of 3 files passed on this tree \(\w+\); 1 failed\n$/);
});

test.each([
  ["docs/guides/dns.md", [tutorials, plain]],
  ["docs/reference/dns.md", files],
  ["docs/tutorials/haproxy.md", [guide, plain]],
  ["test/plan.ts", files],
  ["main.ts", []],
  ["new.json", []],
])("a change of %s voids only the results that depend on it", (path, kept) => {
  passAll();
  write(path, "changed");
  expect(passed()).toEqual(kept.map((file) => file.path));
});

test("the results of a tree return with it", () => {
  passAll();
  chmodSync(join(root, "main.ts"), 0o755);
  expect(passed()).toEqual([]);
  chmodSync(join(root, "main.ts"), 0o644);
  expect(passed()).toHaveLength(3);
});

test("a run with another program or seed has a record of its own", () => {
  passAll(open({ HEDDLE_TEST_DOCKER: "/opt/dockerd" }));
  expect(passed()).toEqual([]);
  expect(passed({ HEDDLE_TEST_DOCKER: "/opt/dockerd", HEDDLE_TEST_CACHE: "/srv" })).toHaveLength(3);
});

test.each([
  ["main.ts", []],
  ["docs/guides/dns.md", [tutorials, plain]],
])("a result does not count if %s was edited during its run", (path, kept) => {
  const running = open();
  write(path, "changed");
  passAll(running);
  write(path, "");
  expect(passed()).toEqual(kept.map((file) => file.path));
});

test("a torn line costs no other result", () => {
  open().add([[guide, pass]]);
  appendFileSync(join(root, "results", readdirSync(join(root, "results")).join()), '\n{"path":"tut');
  open().add([[plain, pass]]);
  expect(passed()).toEqual([guide.path, plain.path]);
});
