/** Other nodes still admit the address of a stopped container while its node has no server. */
import { expect, onTestFinished, test } from "vitest";
import { ipamLimits } from "../../ipam/index.ts";
import { allApplied } from "../lab/barrier.ts";
import { waitFor } from "../lab/command.ts";
import { TestCluster } from "../lab/test-cluster.ts";

test("with a policy, a node without a server gives no released address to a new container", async () => {
  const pools = [{ cidr: "10.90.0.0/16", blockPrefix: 29 }];
  const cluster = await TestCluster.open({ hosts: { h1: 1, h2: 1 }, pools, agent: () => ["--no-docker"] });
  onTestFinished(() => cluster.dispose());
  const h2 = cluster.host("h2");
  cluster.fabric.applyPolicy("db", {
    podSelector: { matchLabels: { app: "db" } },
    ingress: [{ from: [{ podSelector: { matchLabels: { app: "web" } } }] }],
  });
  const previous = await cluster.attach(h2);
  await allApplied(h2);
  await cluster.fabric.server.stop();
  await cluster.cni(h2).del(previous.container.attachment);
  const endMs = performance.now() + ipamLimits.quarantineMs;
  await waitFor("the usual end of the quarantine", () => performance.now() > endMs, 60_000);

  const given: string[] = [];
  const fill = async () => {
    while (given.length < 32) given.push((await cluster.attach(h2)).ipv4);
  };
  await expect(fill()).rejects.toThrow();
  expect(given.length).toBeGreaterThan(0);
  expect(given).not.toContain(previous.ipv4);
}, 300_000);
