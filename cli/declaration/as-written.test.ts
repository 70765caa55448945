/** Follows text from a file through the reader and the planner to the store: it arrives as written, or its line is named. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { afterAll, describe, expect, test } from "vitest";
import { isFabricError } from "../../base/errors/index.ts";
import { declaredFabric } from "../../test/fixtures/declared-fabric.ts";
import { declarationText } from "./declaration-text.ts";
import { readDeclaration } from "./read-declaration.ts";

const directory = mkdtempSync(join(tmpdir(), "heddle-as-written-"));
afterAll(() => rmSync(directory, { recursive: true }));
let modules = 0;

async function read(content: string, name = "f.yaml") {
  writeFileSync(join(directory, name), content);
  return (await readDeclaration(join(directory, name))).declaration;
}

const readModule = (code: string) => read(code, `m${modules++}.mjs`);
const service = "services:\n  - name: db\n    address: db.example.org\n";

describe("a declaration in YAML", () => {
  test("keeps numbers as written, also through merge keys and aliases", async () => {
    const { keys, services } = await read(
      `set: a\n${service}    port: &p 5432\n    tags: [1.10, true]\n    meta: &m { version: 1.10, zip: 01234 }\n` +
        "keys:\n  <<: [*m, { zip: 1, size: 0x10 }]\n  port: *p\n  007: a\n  7: b\n  null: c\n",
    );
    const meta = { version: "1.10", zip: "01234" };
    expect(keys).toEqual({ ...meta, size: "0x10", port: "5432", "007": "a", 7: "b", null: "c" });
    expect(services).toMatchObject([{ port: 5432, tags: ["1.10", "true"], meta }]);
  });

  test("keeps ordinary comments, explicit types and text in quotes", async () => {
    const text = `set: a #shop\nnetworks: # none\nkeys: #all\n  a: b # note\n  c: !!str 1\n  d: "#1" #note\n  "<<": '&x'\n`;
    expect(await read(text)).toEqual({ set: "a", keys: { a: "b", c: "1", d: "#1", "<<": "&x" } });
  });

  test.each([
    [`${service}    meta:\n      color: #ff0000`, 6, '"#ff0000" is read as a comment'],
    [`${service}    meta:\n      color: # red`, 6, "services[0].meta.color: expected text"],
    [`${service}    id: #1`, 5, '"#1" is read as a comment'],
    [`${service}    port: 0443`, 5, '"0443" is read as the number 443'],
    [`${service}    tags:\n      - a\n        - b`, 6, "the next item is read as a part of this value"],
    [`${service}    meta: { __proto__: a }`, 5, "services[0].meta.__proto__: this name is reserved"],
    ["services:\n  - { name: a, address: a, port:80 }", 3, '"port:80" is read as a key without a value'],
    ["networks:\n  - name: a\n    pools: [10.9.0.0/16]\n    labels:\n      a: ~", 6, "networks[0].labels.a"],
    ["policies:\n  - spec:\n      ingress:\n        - from:\n          # - x", 5, "from has no value"],
    [
      "policies:\n  - spec:\n      egress:\n        - to:\n          - podSelector:",
      6,
      "podSelector has no value",
    ],
    ["bgpPeers:\n  - name: a\n    as: 1.0", 4, '"1.0" is read as the number 1'],
    ["keys:\n  title: Issue #42", 3, '"#42" is read as a comment'],
    ['keys:\n  1: a\n  "1": b', 4, "Map keys must be unique"],
    ["keys:\n  &k a: b\n  *k : c", 4, "Map keys must be unique"],
    ["keys:\n  __proto__: a", 3, "keys.__proto__: this name is reserved"],
    ["keys:\n  k: &x7 abc", 3, '"&x7" is read as an anchor'],
    ["keys:\n  k: !secret abc", 3, '"!secret" is read as a tag'],
    ["keys:\n  k: !!binary YQ==", 3, '"!!binary" is read as a tag'],
    ["keys:\n  k: >5", 3, '">5" starts a block'],
    ["keys:\n  k: 1\n  <<: text", 4, "Merge sources must be maps"],
    ["keys:\n  <<: { a: 1 }\n  <<: { a: 2 }", 4, 'two merge keys set "a"'],
    ["keys:\n  <<:\n    a: 1\n    b:", 5, "keys.b: expected text"],
    ['keys:\n  k: "\\ud800"', 3, "the text has half of a surrogate pair"],
  ])("refuses %j with its line", async (text, line, message) => {
    await expect(read(`set: a\n${text}\n`)).rejects.toThrow(`f.yaml, line ${line}: ${message}`);
  });

  const pieces = [
    ..."!&*#|>%@`~?:,-[]{}=<. 017aexo",
    "!!",
    "<<",
    "null",
    "true",
    "1.10",
    ".inf",
    "__proto__",
  ];
  const words = fc
    .array(fc.constantFrom(...pieces, "constructor"), { minLength: 1, maxLength: 4 })
    .map((parts) => parts.join("").trim())
    .filter((word) => word !== "");
  /** These forms are syntax to every reader: a comment with its space, a list, a map, an explicit key. */
  const isSyntax = (word: string) => /(^| )#([ #]|$)|^[[{]|^[?-] |^!!null|:$|: /.test(word);
  type Read = Awaited<ReturnType<typeof read>>;
  const metaOf = ({ services }: Read) => services?.[0]?.meta;
  const places: readonly (readonly [before: string, (read: Read) => unknown])[] = [
    ["keys:\n  ", ({ keys }) => keys],
    ["keys:\n  <<:\n    ", ({ keys }) => keys],
    [`${service}    meta:\n      `, metaOf],
    [`${service}    meta:\n      <<:\n        `, metaOf],
    [
      "networks:\n  - name: a\n    pools: [10.9.0.0/16]\n    labels:\n      ",
      (got) => got.networks?.[0]?.labels,
    ],
  ];

  test("takes any key and value without quotes as written, or names their line", async () => {
    const text = words.filter((word) => !isSyntax(word));
    const pairs = fc.oneof(
      text.map((value) => ["k", value] as const),
      text.filter((key) => !key.startsWith("#")).map((key) => [key, "v"] as const),
    );
    let accepted = 0;
    await fc.assert(
      fc.property(fc.constantFrom(...places), pairs, async ([before, mapOf], [key, value]) => {
        const content = `set: a\n${before}${key}: ${value}`;
        const outcome = await read(content).catch((error: unknown) => {
          if (!isFabricError(error, "SET_INVALID")) throw error;
          expect(error.details["line"]).toBe(content.split("\n").length);
        });
        if (!outcome) return;
        expect(Object.entries(mapOf(outcome) ?? {})).toEqual([[key, value]]);
        accepted++;
      }),
      { numRuns: 1500 },
    );
    expect(accepted).toBeGreaterThan(300);
  });

  test("accepts any text as `plan --import` writes it", async () => {
    const text = fc.oneof(words, fc.string({ unit: fc.constantFrom(...pieces, "\n", '"', "'", "\\") }));
    const key = words.filter((word) => word !== "__proto__");
    await fc.assert(
      fc.property(fc.array(fc.tuple(key, text)), async (entries) => {
        const declaration = { set: "a", keys: Object.fromEntries(entries) };
        expect(await read(declarationText(declaration, "f.yaml"))).toEqual(declaration);
      }),
      { numRuns: 300 },
    );
  });

  test("stores the names of Object.prototype like any other", async () => {
    const names = { constructor: "a", toString: "b", hasOwnProperty: "c", toJSON: "d" };
    const map = JSON.stringify(names);
    const declaration = await read(
      `set: a\nkeys: ${map}\n${service}    meta: ${map}\nnetworks:\n  - { name: a, pools: [10.8.0.0/16], labels: ${map} }`,
    );
    const fabric = await declaredFabric();
    const { steps } = await fabric.apply(declaration);
    expect(steps[0]?.after?.["labels"]).toEqual(names);
    expect(Object.keys(names).map(fabric.value)).toEqual(Object.values(names));
    expect(fabric.registry.service("db")[0]?.service.meta).toEqual(names);
    expect((await fabric.plan(declaration)).steps).toEqual([]);
    await expect(fabric.plan({ set: "a", keys: JSON.parse('{"__proto__":"a"}') })).rejects.toThrow(
      "reserved",
    );
  });
});

describe("a module", () => {
  test.each([
    [
      'const d = { set: "a",\nservices: [] }; d.services.push(d); export default d',
      "the value contains itself",
    ],
    ['export default { set: "a",\nkeys: new Map([["a", "b"]]) }', "a value of the type Map is not data"],
    [
      'export default { set: "a",\nservices: [{ name: "a", address: "a", meta: { a: null } }] }',
      "services[0].meta.a",
    ],
    [
      'export default { set: "a",\nexports: new Array(4e9) }',
      "the entries up to here have more than the 512 KiB",
    ],
  ])("is refused with a line: %j", async (code, message) => {
    await expect(readModule(code)).rejects.toThrow(`line 2: ${message}`);
  });

  test("is read no further than a set can hold", async () => {
    const code = `const keys = {}; for (let i = 0; i < 600; i++) keys["k" + i] = "x".repeat(16_000);
      Object.defineProperty(keys, "last", { enumerable: true, get() { throw new Error("read too far"); } });
      export default { set: "a", keys };`;
    await expect(readModule(code)).rejects.toMatchObject({ code: "SET_LIMIT" });
  });
});

describe("a set that is too large", () => {
  const keysOf = (from: number, to: number) =>
    Object.fromEntries(Array.from({ length: to - from }, (_, i) => [`app/k${from + i}`, "v".repeat(1100)]));

  test("names the first entry that does not fit, and the advice moves keys without removing one", async () => {
    const fabric = await declaredFabric();
    const error = await fabric.plan({ set: "a", keys: keysOf(0, 8000) }).catch((thrown: Error) => thrown);
    const [, first = ""] = /^declare key app\/k(\d+): set "a" is full/.exec((error as Error).message) ?? [];
    expect((error as Error).message).toContain("apply that file first, with --adopt");
    expect((await fabric.plan({ set: "a", keys: keysOf(0, Number(first)) })).steps).toHaveLength(
      Number(first),
    );

    await fabric.apply({ set: "a", keys: keysOf(0, 4) });
    const moved = await fabric.apply({ set: "b", keys: keysOf(2, 4) }, { adopt: true });
    expect(moved.steps.map(({ action }) => action)).toEqual(["adopt", "adopt"]);
    expect((await fabric.apply({ set: "a", keys: keysOf(0, 2) })).steps).toEqual([]);
  });

  test("does not advise to split a single value", async () => {
    const fabric = await declaredFabric();
    const keys = { logo: { base64: Buffer.alloc(500_000, 255).toString("base64") } };
    await expect(fabric.plan({ set: "a", keys })).rejects.toThrow(/key logo: .* 652 KiB.*`heddle kv put`/);
    writeFileSync(join(directory, "large"), Buffer.alloc(600_000));
    await expect(read("set: a\nkeys:\n  a: { file: large }")).rejects.toThrow(
      /line 3: this key alone .*kv put/,
    );
  });

  test("has its entries counted before they are read", async () => {
    const fabric = await declaredFabric();
    await expect(fabric.plan({ set: "a", networks: Array(3000).fill({}) })).rejects.toThrow(
      "3,000 entries are more than the 1,024 that a fabric holds",
    );
  });
});
