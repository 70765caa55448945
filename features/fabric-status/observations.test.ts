/** The faults that nodes observe directly become one problem each, with the right machine and without their consequences. */

import { expect, onTestFinished, test } from "vitest";
import type { ProblemCode } from "../../base/problems/index.ts";
import { reportLimits } from "../../daemon/process/limits.ts";
import { Rights } from "../../registry/index.ts";
import { failingPaths, observedFabric } from "../../test/fixtures/observed-fabric.ts";
import { clockProblems } from "./clocks.ts";

async function start(...nodes: string[]) {
  const fabric = await observedFabric();
  onTestFinished(() => fabric.close());
  for (const node of nodes) await fabric.join(node, {});
  return fabric;
}

test("a full table explains the paths of its node, and a warning does not", async () => {
  const fabric = await start("h1", "h2");
  const kinds = async (code: ProblemCode) => {
    fabric.report("h2", { rows: [{ name: "conntrack", code, summary: "any words", fix: "raise it" }] });
    return (await fabric.read()).problems.map(({ kind }) => kind);
  };
  fabric.report("h1", failingPaths(["h2"]));
  expect(await kinds("conntrack-full")).toEqual(["node"]);
  expect(await kinds("conntrack-filling")).toEqual(["node", "path"]);
});

test("the node that has found the cause of a silent path gives the fix", async () => {
  const fabric = await start("h1", "h2");
  const { paths = expect.unreachable() } = failingPaths(["h1"]);
  const failing = paths.failing.map((path) => ({
    ...path,
    fix: "delete it on this node",
    isCauseLocal: true,
  }));
  fabric.report("h1", failingPaths(["h2"]));
  fabric.report("h2", { paths: { ...paths, failing } });
  expect((await fabric.read()).problems).toMatchObject([
    { subject: "h1 and h2", node: "h2", fix: "delete it on h2" },
  ]);
});

test("a lost service is one problem, and its name is hidden from a token that may not read it", async () => {
  const fabric = await start("h1", "h2");
  for (const node of ["h1", "h2"]) fabric.report(node, {}, { lostNames: [{ name: "vault", sinceMs: 5 }] });
  expect((await fabric.read()).problems).toMatchObject([
    { kind: "names", subject: "vault", summary: expect.stringContaining("on nodes h1"), sinceMs: 5 },
  ]);
  const denied = await fabric.read(new Rights({ accessor: "", defaultAccess: "deny", rules: [] }));
  expect(denied.state).toBe("degraded");
  expect(JSON.stringify(denied)).not.toContain("vault");
});

test("an agent that restarts late and then hangs is a problem within 15 s of its end", async () => {
  const fabric = await start("h1");
  await fabric.clock.advance(reportLimits.reportEveryMs);
  fabric.endSession("h1");
  await fabric.clock.advance(9000);
  await fabric.connect("h1");
  expect((await fabric.read()).problems).toEqual([]);
  await fabric.clock.advance(4000);
  expect((await fabric.read()).problems).toMatchObject([{ kind: "node", subject: "h1" }]);
});

test.each([
  ["most nodes differ from the server", [0, 1, 1], "set the clock of server s1"],
  ["one node differs from all others", [0, 0, 1], "set the clock of node h2"],
  ["two machines differ", [0, 1], "on both machines"],
])("clockProblems() when %s", (_, hours, fix) => {
  const nodes = hours.map((ahead, index) => ({
    node: `h${index}`,
    server: "s1",
    ...(ahead > 0 && { difference: { aheadMs: ahead * 3600_000, sinceMs: 0 } }),
  }));
  expect(clockProblems(nodes)).toMatchObject([{ fix: expect.stringContaining(fix) }]);
});
