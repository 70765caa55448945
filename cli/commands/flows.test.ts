import { expect, test } from "vitest";
import type { Flow } from "../../api/index.ts";
import { flowNotes } from "../../api/index.ts";
import { FlowLines } from "./flows.ts";

const flow: Flow = {
  atMs: new Date(2026, 0, 1, 9, 14, 2).getTime(),
  node: "h1",
  verdict: "allowed",
  protocol: "tcp",
  port: 8080,
  from: { kind: "container", address: "fd00::5", node: "h2", network: "shop", container: "web\u001b[2J" },
  to: {
    kind: "container",
    address: "fd00::3",
    node: "h1",
    network: "shop",
    container: "api-1",
    service: "api",
  },
  via: { address: "fd01::9", port: 80, service: "api" },
  policies: ["shop/api"],
  count: 1200,
  open: 2,
};

test("a table continues without its heading, and names stay text", () => {
  const lines = new FlowLines();
  const [heading = "", first = ""] = lines.of([flow]);
  expect(first).toMatch(
    /^09:14:02 +allowed +web\\\w+\[2J fd00::5 +api-1 \[api\] fd00::3 via \[fd01::9\]:80 +8080\/tcp +shop +h2 → h1 +1,200 \(2 open\) +shop\/api$/,
  );
  const later = lines.of([{ ...flow, from: { kind: "outside", address: "::9" } }]);
  expect(later.map((line) => line.indexOf("api-1"))).toEqual([heading.indexOf("TO")]);
});

test("an audited flow differs from a refused one, and a looked-up name stays text", () => {
  const { via: _, policies: __, ...plain } = flow;
  const audit = { policies: ["shop/web"], rules: ["egress"], reason: "no egress rule allows it" };
  const [, audited, query] = new FlowLines().of([
    { ...plain, audit, to: { kind: "outside", address: "198.51.100.1", names: ["a\n.example"] } },
    { ...plain, verdict: "refused", query: "b\u001b.example", policies: ["shop/web"], reason: "no" },
  ]);
  expect(audited).toMatch(/ audit .* a\\n\.example 198\.51\.100\.1 .* shop\/web would refuse: no egress/);
  expect(query).toMatch(/ refused .* b\\\w+\.example +DNS .* shop\/web: no$/);
});

test("nodes that are missing for the same reason are one note", () => {
  const unobserved = [..."abcdefg"].map((node) => ({ node, reason: "no answer" }));
  expect(
    flowNotes({ flows: [], omitted: 0, refusals: [], unobserved, incomplete: [], unaskedNodes: 1 }),
  ).toEqual([
    "not observed: a, b, c, d, e and 2 other nodes: no answer",
    "not asked: 1 node; choose one with --node",
  ]);
});
