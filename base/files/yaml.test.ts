import { expect, test } from "vitest";
import * as yaml from "yaml";
import { parseYaml, yamlLimits } from "./yaml.ts";

const { yamlAliasesMax, yamlDepthMax, yamlTokensMax } = yamlLimits;

function values(text: string): unknown[] {
  const fail = (line: number, why: string) => new Error(`${line}: ${why}`);
  return Array.from(parseYaml(yaml, text, { fail }), (document) => document.value());
}

function lines(count: number, line: (i: number) => string): string {
  return Array.from({ length: count }, (_, i) => `${line(i)}\n`).join("");
}

function nested(depth: number, inner: string): string {
  return `${"[".repeat(depth)}${inner}${"]".repeat(depth)}`;
}

test("parseYaml() returns each document, with aliases and merge keys resolved", () => {
  expect(values("a: &x { b: 1 }\r\nc: { <<: *x, d: [e] }\r\n---\r\n- f\r\n")).toEqual([
    { a: { b: 1 }, c: { b: 1, d: ["e"] } },
    ["f"],
  ]);
  expect(values("# nothing\n")).toEqual([]);
});

test("parseYaml() accepts values up to the maximum depth", () => {
  expect(JSON.stringify(values(nested(yamlDepthMax, "1"))[0])).toBe(nested(yamlDepthMax, "1"));
  expect(() => values(nested(yamlDepthMax + 1, ""))).toThrow("nested deeper");
});

test("parseYaml() finds a repeated key among very many", () => {
  expect(() => values(`${lines(60_000, (i) => `k${i}: v`)}k7: v`)).toThrow(
    '60001: Map keys must be unique; remove one "k7"',
  );
});

test.each([
  ["open brackets", `a: 1\nb: ${"[".repeat(1_000_000)}`, "2: values are nested deeper than 100"],
  ["lists in lists", "- ".repeat(500_000), "1: values are nested deeper"],
  [
    "depth through aliases",
    `a: &a ${nested(60, "1")}\nb: ${nested(60, "*a")}`,
    "2: values are nested deeper",
  ],
  ["too many tokens", `[${"1,".repeat(yamlTokensMax / 2)}]`, "more than 500000 tokens"],
  [
    "aliases that multiply",
    `- &a0 x\n${lines(40, (i) => `- &a${i + 1} [*a${i}, *a${i}]`)}`,
    "aliases repeat",
  ],
  ["a long text that is repeated", `- &a ${"x".repeat(2 ** 20)}\n${"- *a\n".repeat(5)}`, "5: aliases repeat"],
  ["too many aliases", `- &a x\n${"- *a\n".repeat(yamlAliasesMax)}`, "anchors and aliases"],
  ["a value that contains itself", "a: &a [*a]", "1: *a names no earlier value"],
  ["an alias of another document", "a: &a 1\n---\nb: *a", "3: *a names no earlier value"],
  ["a template", "a: 1\nb: {{ .Values.b }}", "2: a key is not text"],
  ["a merge of text", "a: { <<: b }", "1: Merge sources must be maps"],
  ["a stray bracket", "a: 1\n---\n]", "3: Unexpected"],
])("parseYaml() refuses %s with the line", (_what, text, message) => {
  expect(() => values(text)).toThrow(message);
});
