/** The names of a node whose agent was killed, as another host sees them. */
import { expect, onTestFinished, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import { TestCluster } from "../lab/test-cluster.ts";

const leaseTtlMs = 10_000;
/** Time allowed from the expiry of a node lease until the node is critical. */
const removalMs = 3000;

test("a node that dies is in no answer of another host when its lease has expired", async () => {
  const cluster = await TestCluster.open({ hosts: { h1: 1, h2: 2 } });
  onTestFinished(() => cluster.dispose());
  const h1 = cluster.host("h1");
  const h2 = cluster.host("h2");
  const first = await cluster.attach(h1);
  const second = await cluster.attach(h2);
  for (const { host, ipv4 } of [first, second])
    await cluster.registered(host, { Name: "web", Address: ipv4, Port: 8080 });
  await cluster.resolvesAfterBarrier("web.service.consul", [first.ipv4, second.ipv4]);

  await cluster.fabric.agent(h2).killHard();
  // The deadline is a key in the same store, so a pause of the machine delays it as much as the lease.
  const deadline = await cluster.http(
    h1,
    "PUT",
    `/v1/heddle/kv/deadline?ttl=${(leaseTtlMs + removalMs) / 1000}s`,
    "x",
  );
  expect(deadline.status, deadline.body).toBe(200);
  const status = await waitFor("the lease or the deadline to expire", async () => {
    const isLate = (await cluster.http(h1, "GET", "/v1/kv/deadline")).status === 404;
    const { body } = await cluster.http(h1, "GET", "/v1/health/node/h2");
    const checks = JSON.parse(body) as { CheckID: string; Status: string }[];
    const found = checks.find(({ CheckID }) => CheckID === "serfHealth")?.Status;
    return isLate || found === "critical" ? found : undefined;
  });
  expect(status).toBe("critical");
  await cluster.resolves("web.service.consul", [first.ipv4], [h1]);
  await cluster.resolves("h2.node.consul", [], [h1]);

  await cluster.startAgent(h2);
  await cluster.resolves("web.service.consul", [first.ipv4, second.ipv4]);
});
