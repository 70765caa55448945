import { describe, expect, onTestFinished, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { nodeRecord, startApi, until } from "../../test/fixtures/api.ts";
import { snapshotRecords } from "../snapshot/snapshot-records.ts";
import { ServerPresence, type ServerPresenceOptions, serverTtlMs } from "./server-presence.ts";

async function start() {
  const clock = new ManualClock();
  const api = await startApi({ store: new MemoryStore({ clock }) });
  const { store, registry } = api;
  const failures: unknown[] = [];
  const announce = async (name: string, id: string, options: Partial<ServerPresenceOptions> = {}) => {
    const onFailure = (error: unknown) => failures.push(error);
    const presence = new ServerPresence({ store, registry, clock, shared: true, onFailure, ...options });
    onTestFinished(() => presence.close());
    const address = parseIp("192.0.2.1");
    await presence.announce({
      name,
      id,
      address,
      port: 8502,
      datacenter: "dc1",
      version: "9",
      startedAtMs: 0,
    });
    await registry.barrier();
    return presence;
  };
  const pass = async (totalMs: number) => {
    for (let ms = 0; ms < totalMs; ms += 500) {
      await clock.advance(500);
      await registry.barrier();
    }
  };
  const listed = () => registry.service("consul").map(({ node }) => node.name);
  return { ...api, announce, pass, listed, failures };
}

describe("the service consul", () => {
  test("has an instance on the node whose process runs a server", async () => {
    const { announce, consul } = await start();
    await announce("n1", nodeRecord("n1").id);
    expect(await consul.catalog.service.list()).toEqual({ consul: [] });
    expect(await consul.health.service({ service: "consul", passing: true })).toMatchObject([
      { Node: { Node: "n1" }, Service: { ID: "consul", Port: 8502 }, Checks: [{ CheckID: "serfHealth" }] },
    ]);
    expect(await consul.catalog.node.services("n1")).toMatchObject({ Services: { consul: { Port: 8502 } } });
    expect(await consul.agent.service.list()).toEqual({});
  });

  test("follows the checks of that node, and wakes its readers only then", async () => {
    const { announce, registry, writer, consul } = await start();
    await announce("n1", nodeRecord("n1").id);
    const index = () => registry.indexOf({ kind: "service", name: "consul" });
    const before = index();
    await consul.agent.service.register({ name: "web" });
    expect(index()).toBe(before);
    const { revision } = await writer.clearLive("n1");
    expect(index()).toBe(revision);
    expect(registry.service("consul")).toMatchObject([{ checks: [{ status: "critical" }] }]);
  });

  test("gives each server without an agent a name of its own, but no node", async () => {
    const { announce, registry, listed } = await start();
    await announce("s1", "a");
    await announce("n1", "b");
    await announce("n1", "c");
    expect(listed()).toEqual(["n1-server", "n1-server2", "s1"]);
    expect(registry.nodes()).toMatchObject([{ name: "n1" }]);
    expect(registry.status()).toMatchObject({ nodes: 1, services: 0, checks: 0 });
  });

  test("is in no snapshot, and outlasts a restore, a full sync and a deregistration", async () => {
    const { announce, registry, writer, listed } = await start();
    await announce("n1", nodeRecord("n1").id);
    await announce("s1", "a");
    expect([...snapshotRecords(registry).records]).toEqual([]);
    await writer.restoreSnapshot([]);
    await writer.syncNode("n1", 1, { full: true, services: [], checks: [] });
    await writer.deregisterService("n1", "consul");
    expect(listed()).toEqual(["n1", "s1"]);
  });
});

describe("ServerPresence", () => {
  test("renews without a revision, and leaves when it closes", async () => {
    const { announce, registry, pass, listed } = await start();
    const presence = await announce("s1", "a");
    const { index } = registry;
    await pass(3 * serverTtlMs);
    expect([listed(), registry.index]).toEqual([["s1"], index]);
    await presence.close();
    await until(() => registry.serviceNames().size === 0);
  });

  test("disappears while it cannot reach the store, logs that once, and returns", async () => {
    const { announce, store, pass, listed, failures } = await start();
    let isCut = true;
    await announce("s1", "a", {
      store: {
        txn: (txn) => store.txn(txn),
        grantLease: (ttlMs) => store.grantLease(ttlMs),
        revokeLease: (id) => store.revokeLease(id),
        keepAlive: (id) => (isCut ? Promise.reject(new Error("partition")) : store.keepAlive(id)),
      },
    });
    await pass(2 * serverTtlMs);
    expect([listed(), failures.length]).toEqual([[], 1]);
    isCut = false;
    await pass(serverTtlMs);
    expect(listed()).toEqual(["s1"]);
  });

  test("replaces its predecessor on an embedded store", async () => {
    const { announce, listed } = await start();
    await announce("old", "a", { shared: false });
    await announce("new", "b", { shared: false });
    expect(listed()).toEqual(["new"]);
  });
});
