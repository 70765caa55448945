import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { FabricError } from "../../base/errors/index.ts";
import { declarationJsonSchema, declarationTypes } from "../../features/sets/declaration/index.ts";
import { planText } from "./plan-text.ts";
import { readDeclaration } from "./read-declaration.ts";

function read(content: string | Buffer, name = "f.yaml") {
  const directory = mkdtempSync(join(tmpdir(), "heddle-declaration-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, name), content);
  writeFileSync(join(directory, "db.txt"), "x");
  return readDeclaration(join(directory, name));
}

const text = "set: shop\nkeys:\n  a: |\n    one\n    two\n  b: { secretFile: db.txt }\nexports:\n  - db\n";
const declaration = { set: "shop", keys: { a: "one\ntwo\n", b: { secretFile: "db.txt" } }, exports: ["db"] };

describe("readDeclaration()", () => {
  test.each([
    ["YAML", text],
    ["JSON", JSON.stringify(declaration, null, "\t")],
    ["a byte-order mark and CR LF", `\uFEFF${text.replaceAll("\n", "\r\n")}`],
    ["UTF-16", Buffer.from(`\uFEFF${text}`, "utf16le")],
    ["empty documents and sections", `\n---\n${text}networks:\n---\n`],
  ])("reads %s, and the files beside it", async (_, content) => {
    const file = await read(content);
    expect(file.declaration).toEqual(declaration);
    expect(file.files).toEqual({ "db.txt": "eA==" });
  });

  test("keeps numbers in keys as they are written", async () => {
    const file = await read("set: a\nkeys:\n  a: &v 1.10\n  b: 007\n  1.0: True\n  c: *v\n");
    expect(file.declaration.keys).toEqual({ a: "1.10", b: "007", "1.0": "True", c: "1.10" });
  });

  test("accepts a pool as plain text", async () => {
    const file = await read("set: a\nnetworks:\n  - { name: a, pools: [10.9.0.0/16] }\n");
    expect(file.declaration.networks).toEqual([{ name: "a", pools: [{ cidr: "10.9.0.0/16" }] }]);
  });

  test.each([
    ["set: a\nnetworks:\n  - { name: a, pools: [10] }", "line 3: networks[0].pools[0]: expected a range"],
    ["set: a\nnetworks:\n  - { name: a, pools: [{ range: x }] }", 'line 3: pools has no field "range"'],
    ["", "line 1: set: expected the name of the set"],
    ["set: a\nnetwork: []", 'line 2: a declaration has no field "network"'],
    ["set: a\nkeys:\n  a: 1\n  b:\n", "line 4: keys.b: expected text"],
    ["set: a\nkeys:\n  a: 1\n  a: 2\n", "line 4: Map keys must be unique"],
    ["set: a\nkeys:\n  a: { file: missing }\n", "line 3: read "],
    ["set: a\nkeys:\n\u00a0\u00a0a: 1\n", "line 3: a no-break"],
    [
      "set: a\nbgpPeers:\n  - name: a\n    password: x\n",
      'line 4: bgpPeers has no field "password"; name a file as passwordFile',
    ],
    ["set: a\nnetworks:\n  - name: a\n    pools: [{ cidr: 1 }]\n", "line 4: networks[0].pools[0].cidr"],
    ["set: a\n---\nset: b\n", "line 2: a second document"],
  ])("refuses %j with its line", async (content, message) => {
    await expect(read(content)).rejects.toThrow(`f.yaml, ${message}`);
  });

  test("adds the line to an error of the server", async () => {
    const error = new FabricError("SET_FOREIGN", "taken", { details: { at: ["exports", 0] } });
    expect((await read(text)).locate(error)).toMatchObject({ code: "SET_FOREIGN", details: { line: 8 } });
  });
});

test("planText() shows changed lines with their context, and no control characters", () => {
  const value = (fifth: string) => ({ value: `1\n2\n3\n4\n${fifth}\n6\n` });
  const steps = [
    { action: "change", kind: "key", name: "a", before: value("5"), after: value("five") },
    { action: "remove", kind: "key", name: "\u001b[2J" },
  ] as const;
  expect(planText({ set: "s", id: "", steps: [...steps], unchanged: 1 }, "planned").split("\n")).toEqual([
    "~ key a",
    "    …",
    "      2",
    "      3",
    "      4",
    "  -   5",
    "  +   five",
    "      6",
    "- key \\x1b[2J",
    "",
    "set s: 1 to change, 1 to remove, 1 unchanged",
  ]);
});

test("the published JSON Schema is that of the code", () => {
  const published = readFileSync(
    join(import.meta.dirname, "../../docs/reference/declaration.schema.json"),
    "utf8",
  );
  expect(JSON.parse(published), "run `npm run docs`").toEqual(declarationJsonSchema());
});

test("the published types describe every part, also one that the API shares", () => {
  const types = declarationTypes();
  expect(types).toMatch(/routes\?: ReadonlyArray<\{[^}]*readonly range: string;/);
  expect(types).not.toContain("ReadonlyArray<unknown>");
});
