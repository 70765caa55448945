/** The reads of two servers over a real store, one of which loses its connection to it without an error. */
import { expect, onTestFinished, test } from "vitest";
import { startApi } from "../fixtures/api.ts";
import { waitFor } from "../lab/command.ts";
import { distantEngine, engines } from "../lab/distant-engine.ts";
import { EtcdCluster } from "../lab/etcd-cluster.ts";

test.each(engines)(
  "a server over %s answers current reads, or fails them while it is cut off",
  async (engine) => {
    const { path, near, far } = await distantEngine(engine);
    const writing = await startApi({ store: await near(), shared: true });
    const reading = await startApi({ store: await far(), shared: true });
    const read = (query: string) => reading.client.exchange("GET", `/v1/kv/k?raw&${query}`);
    for (let count = 0; count < 50; count++) {
      await writing.client.kvPut("k", `${count}`);
      expect((await read("")).body.toString()).toBe(`${count}`);
    }

    const waiting = read(`index=${reading.registry.kv("k")?.modifyIndex}&wait=10m`);
    await waitFor("the read to wait", () => reading.registry.status().waiters === 1 || undefined);
    const partition = Promise.withResolvers<void>();
    onTestFinished(() => partition.resolve());
    path.partition = partition.promise;
    await writing.client.kvPut("k", "new");
    const writtenMs = performance.now();
    for (const { status, body } of await Promise.all([waiting, read(""), read("consistent")]))
      expect(`${status} ${body}`).toMatch(/^500 No cluster leader/);
    const ageMs = Math.floor(performance.now() - writtenMs);
    const stale = await read("stale");
    expect([stale.body.toString(), stale.headers["x-consul-knownleader"]]).toEqual(["49", "false"]);
    expect(Number(stale.headers["x-consul-lastcontact"])).toBeGreaterThanOrEqual(ageMs);

    partition.resolve();
    const answered = await waitFor("a read to succeed", async () => {
      const response = await read("");
      return response.status === 200 ? response : undefined;
    });
    expect(answered.body.toString()).toBe("new");
  },
);

test("a probe writes nothing to an etcd that other programs write to", async () => {
  const cluster = await EtcdCluster.start({ size: 1 });
  const store = await cluster.open("ours/", { etcdLimits: { suspectAfterMs: 60_000 } });
  onTestFinished(() => store.close().then(() => cluster.dispose()));
  const { revision } = await store.txn({ success: [{ op: "put", key: "k", value: Buffer.of(1) }] });
  await store.range("k");
  const before = cluster.ctl(["get", "ours/fence", "--write-out=fields"]).match(/"ModRevision".*/)?.[0];
  cluster.ctl(["put", "theirs", "1"]);
  expect((await store.range("k", { probe: true })).revision).toBe(revision);
  expect(cluster.ctl(["get", "ours/fence", "--write-out=fields"]).match(/"ModRevision".*/)?.[0]).toBe(before);
});
