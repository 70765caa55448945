import { expect, test } from "vitest";
import { parseTarget } from "../../api/answers/index.ts";
import type { Trace, TraceHop } from "../../api/index.ts";
import { traceText } from "./trace.ts";

const route: TraceHop = { node: "n1", hop: "route", state: "passed", text: "route 10.1.2.0/26" };
const health: TraceHop = {
  node: "n1",
  hop: "health",
  state: "failed",
  text: 'check "alive" is critical',
  cure: "repair the service",
};
const found: Trace = {
  from: { kind: "container", address: "10.1.1.2", node: "n1", container: "web", network: "shop" },
  to: { kind: "container", address: "10.1.2.7", node: "n2", network: "shop" },
  port: 5432,
  hops: [health, route],
  broken: health,
};

test("prints one line per hop, and a last line with cause and fix", () => {
  expect(traceText(found).split("\n")).toEqual([
    "web (10.1.1.2 on n1) → 10.1.2.7 on n2, port 5432",
    "",
    '✗ n1  health  check "alive" is critical',
    "✓ n1  route   route 10.1.2.0/26",
    "",
    'Broken at health on n1: check "alive" is critical; repair the service',
  ]);
  const { broken: _, ...working } = found;
  expect(traceText({ ...working, hops: [route] })).toMatch(/\nThe connection works\.$/);
});

test.each([
  ["probe", "No checked hop is broken."],
  ["size", "The connection opens, and small packets pass."],
  ["instances", "The connection works for the instances that were tried."],
])("claims less if %s was not checked", (hop, verdict) => {
  const gap: TraceHop = { node: "n1", hop, state: "warning", unchecked: true, text: "…", cure: "try it" };
  const { broken: _, ...working } = found;
  expect(traceText({ ...working, hops: [route, gap] })).toContain(
    `\n${verdict}\nNot checked: ${hop} on n1; try it.`,
  );
});

test("does not take a ping for a connection", () => {
  expect(traceText({ from: found.from, hops: [route] })).toMatch(/\nPings pass\. Add a port/);
});

test.each([
  ["db.service.consul:5432", { to: "db.service.consul", port: 5432 }],
  ["web", { to: "web" }],
  ["10.1.2.7:80", { to: "10.1.2.7", port: 80 }],
  ["fd72::7", { to: "fd72::7" }],
  ["[fd72::7]:80", { to: "fd72::7", port: 80 }],
])("reads %s", (text, target) => {
  expect(parseTarget(text)).toEqual(target);
});

test.each(["", ":80", "web:", "web:0", "web:65536", "web:http", "fd72::7:x", "a:b:80"])(
  "refuses %j",
  (text) => {
    expect(() => parseTarget(text)).toThrow("expected TO or TO:PORT");
  },
);
