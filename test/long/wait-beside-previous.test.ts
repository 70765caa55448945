/** The barrier and the diagnoses in a fabric where one server and one agent still run the previous release. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { allApplied } from "../lab/barrier.ts";
import { askApi } from "../lab/local-api.ts";
import { current, MixedFabric } from "../lab/mixed-fabric.ts";
import { previous } from "../lab/releases.ts";

let fabric: MixedFabric;

beforeAll(async () => {
  fabric = new MixedFabric(previous, "etcd");
  await fabric.startServers();
  await fabric.install("s1", current);
  // Each agent prefers the server of the other release.
  await fabric.start("h1");
  await fabric.start("h2", { release: current });
});
afterAll(() => fabric?.dispose());

test.each(["s1", "s2", "h1", "h2"] as const)(
  "`heddle wait` on %s covers the nodes of both releases",
  (name) => {
    expect(JSON.parse(fabric.heddle(name, "wait", "--json", "--timeout", "100s"))).toMatchObject({
      complete: true,
      applied: 2,
    });
  },
);

test("an agent and a server of this release settle", async () => {
  await allApplied(fabric.host("s1"));
  for (const name of ["s1", "h2"] as const)
    await expect.poll(() => askApi(fabric.host(name), "settle")).toEqual({ settled: true });
});

test("`heddle status` reports the problem of an agent of either release that cannot settle", async () => {
  for (const name of fabric.servers) await fabric.kill(name);
  for (const name of fabric.agents) {
    const host = fabric.host(name);
    await expect.poll(() => fabric.component(name, "server")?.state).toBe("degraded");
    expect(host.tryRun(host.heddle("status")).stdout).toMatch(/^server +degraded/m);
  }
});
