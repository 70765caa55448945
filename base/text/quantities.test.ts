import { expect, test } from "vitest";
import { ago, count, formatAge, formatDuration, formatNumber } from "./quantities.ts";

test.each([
  [1, "node", "1 node"],
  [0, "node", "0 nodes"],
  [2, "policy", "2 policies"],
  [2, "key", "2 keys"],
  [1024, "free address", "1,024 free addresses"],
  [3, "prefix", "3 prefixes"],
  [1n, "block", "1 block"],
  [288230376151711744n, "block", "288 quadrillion blocks"],
])("count(%s, %j) is %j", (value, noun, text) => expect(count(value, noun)).toBe(text));

test("count() takes an irregular plural", () => {
  expect([1, 2].map((nodes) => count(nodes, "node has", "nodes have"))).toEqual([
    "1 node has",
    "2 nodes have",
  ]);
});

test.each([
  [999, "999"],
  [0.12345, "0.12345"],
  [-65_536, "-65,536"],
  [999_999, "999,999"],
  [1_000_000, "1 million"],
  [2 ** 24, "16.8 million"],
  [999_999_999, "1 billion"],
  [2n ** 64n, "18.4 quintillion"],
  [2n ** 96n, "7.9e28"],
])("formatNumber(%s) is %j", (value, text) => expect(formatNumber(value)).toBe(text));

test.each([
  [-5, "0 ms", "0 s"],
  [340.4, "340 ms", "0 s"],
  [999.7, "1 s", "0 s"],
  [1500, "1.5 s", "1 s"],
  [12_996, "13 s", "12 s"],
  [59_900, "1 min", "59 s"],
  [250_000, "4 min 10 s", "4 min"],
  [3_599_000, "1 h", "59 min"],
  [7_500_000, "2 h 5 min", "2 h"],
  [86_400_000, "24 h", "24 h"],
  [3.9 * 86_400_000, "4 days", "3 days"],
])("%d ms are a duration of %j and an age of %j", (ms, duration, age) => {
  expect([formatDuration(ms), formatAge(ms)]).toEqual([duration, age]);
});

test("ago() does not count the first second", () => {
  expect([-20, 999, 13_000].map(ago)).toEqual(["just now", "just now", "13 s ago"]);
});
