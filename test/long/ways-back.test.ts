/** The steps of a refused rollback that releases.test.ts has no switch for: after them, the rollback is accepted. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { rollbackRefusal, stepsOf } from "../lab/rollback-steps.ts";
import { TestCluster } from "../lab/test-cluster.ts";

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 1 }, agent: () => ["--no-docker"] });
});
afterAll(() => cluster?.dispose());

const polling = { interval: 500, timeout: 60_000 };

test("the way back from a BGP peer and from a node with --public-address and --relay", async () => {
  const { fabric } = cluster;
  const h1 = cluster.host("h1");
  const h2 = cluster.host("h2");
  const refusal = () => rollbackRefusal(h1, "0.1.0");
  fabric.ask(h1, "bgp", "peer", "add", "tor", "--address", "10.77.1.1", "--as", "65000");
  await fabric.agent(h2).stop();
  await fabric.startAgent(h2, "--no-docker", "--wireguard-go", "--public-address", h2.address, "--relay");
  await expect
    .poll(refusal, polling)
    .toContain("Heddle on node h2 without the settings public-address and relay");

  const steps = stepsOf(refusal(), "heddle");
  expect(steps).toContainEqual(["bgp", "peer", "rm", "tor"]);
  for (const step of steps) fabric.ask(h1, ...step);
  await fabric.agent(h2).stop();
  await cluster.startAgent(h2);
  for (const host of [h1, h2]) await expect.poll(() => rollbackRefusal(host, "0.1.0"), polling).toBe("");
}, 200_000);
