import { expect, onTestFinished, test } from "vitest";
import type { Flow } from "../../api/index.ts";
import { failingPaths, observedFabric } from "../../test/fixtures/observed-fabric.ts";
import { fabricText } from "./status-fabric-text.ts";

async function start() {
  const fabric = await observedFabric();
  onTestFinished(() => fabric.close());
  return fabric;
}

test("a problem has its output, its age and its fix, and the output stays text", async () => {
  const fabric = await start();
  await fabric.join("h1", {});
  await fabric.check("h1", "web", { output: "404\n\x1b[2Jfix  none" });
  await fabric.clock.advance(12_000);
  expect(
    fabricText(await fabric.read())
      .split("\n")
      .slice(0, 6),
  ).toEqual([
    "fabric dc1: 1 problem (seen from s1)",
    "",
    "check       check web of service web on h1 is critical, so DNS leaves out this instance",
    "  output    404 \\x1b[2Jfix  none",
    "  since     2023-11-14T22:13:20Z (12 s ago)",
    expect.stringMatching(/^ {2}fix {7}repair the instance/),
  ]);
});

test("facts that were not observed are never called ok", async () => {
  const fabric = await start();
  for (const node of ["h1", "h2"]) await fabric.join(node);
  const text = fabricText(await fabric.read());
  expect(text).toMatch(/^fabric dc1: no problem in what was observed/);
  expect(text).toMatch(/^nodes +unknown .*\npaths +unknown/m);
  expect(text).toMatch(/^not observed: .* of 2 nodes \(h1, h2\)/m);
});

test("the text of 1,000 troubled nodes fits on two screens", async () => {
  const fabric = await start();
  for (let at = 0; at < 1000; at++) {
    await fabric.join(`h${at}`, at % 4 === 1 ? failingPaths(["h2"]) : {});
    if (at % 4 === 0) await fabric.stop(`h${at}`);
    if (at % 4 === 3) await fabric.check(`h${at}`, "web");
  }
  const text = fabricText(await fabric.read());
  expect(text).toContain("501 problems");
  expect(text).toContain("… and 245 more");
  expect(text.split("\n").length).toBeLessThan(80);
});

test("current refusals are shown, because a client cannot tell them from a fault", async () => {
  const fabric = await start();
  await fabric.join("h1", {});
  const end = (service: string) => ({ kind: "container", address: "10.1.0.2", service }) as const;
  const flow = {
    atMs: 0,
    node: "h1",
    verdict: "refused",
    count: 1,
    protocol: "tcp",
    port: 5432,
    from: end("api"),
    to: end("db"),
    policies: ["shop/db"],
    reason: "no ingress rule allows it",
  } satisfies Flow;
  expect(
    fabricText(await fabric.read(), [flow, flow])
      .split("\n")
      .slice(0, 4),
  ).toEqual([
    "fabric dc1: no fault, but connections are being refused (seen from s1)",
    "",
    "refused     api → db 5432/tcp; policy shop/db: no ingress rule allows it",
    "  see       `heddle flows --dropped`",
  ]);
});
