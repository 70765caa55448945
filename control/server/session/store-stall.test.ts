/** Three servers over one store, each with one node. The store ends every lease whose time has passed, even in a stall. */
import { describe, expect, onTestFinished, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import { every } from "../../../base/clock/index.ts";
import { Registry, RegistryWriter, ServerPresence, ServerPulse } from "../../../registry/index.ts";
import { MemoryStore, type Store } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { Liveness } from "./liveness.ts";

const names = ["a", "b", "c"];
const address = parseIp("192.0.2.1");
const ignore = () => undefined;

/** A path to the store on which calls and events wait while it is stalled. */
function pathTo(store: Store) {
  let stall: PromiseWithResolvers<void> | undefined;
  const delayed =
    <A extends unknown[], R>(call: (...args: A) => Promise<R>) =>
    async (...args: A) => {
      await stall?.promise;
      return call.apply(store, args);
    };
  const path: Store = {
    id: store.id,
    range: delayed(store.range),
    txn: delayed(store.txn),
    replace: delayed(store.replace),
    grantLease: delayed(store.grantLease),
    keepAlive: delayed(store.keepAlive),
    revokeLease: delayed(store.revokeLease),
    async *watch(...args) {
      for await (const batch of store.watch(...args)) yield await delayed(async () => batch)();
    },
    close: async () => undefined,
  };
  return {
    store: path,
    stall: () => {
      stall ??= Promise.withResolvers();
    },
    resume: () => {
      stall?.resolve();
      stall = undefined;
    },
  };
}

async function fabric() {
  const clock = new ManualClock();
  const truth = new MemoryStore({ clock });
  const observer = await Registry.open({ store: truth, clock, datacenter: "dc1" });
  const startServer = async (name: string) => {
    const path = pathTo(truth);
    const { store } = path;
    const registry = await Registry.open({ store, clock, datacenter: "dc1", shared: true });
    const common = { store, registry, clock, onFailure: ignore };
    const writer = new RegistryWriter(common);
    const pulse = new ServerPulse(common);
    const presence = new ServerPresence({ ...common, shared: true, pulse });
    await pulse.start();
    const record = { id: name, name, address, datacenter: "dc1" };
    await presence.announce({ ...record, port: 8502, version: "9", startedAtMs: 0 });
    const join = async (node: string, roundTripMs = 0) => {
      await writer.upsertNode({ ...record, name: node, id: node, meta: {}, taggedAddresses: {} });
      const live = new Liveness(node, { ...common, writer, pulse, ttlMs: 10_000, confirm: async () => {} });
      await live.start();
      const heartbeats = every(500, clock, () => live.heartbeat(roundTripMs));
      return { end: () => live.stop(false).then(() => heartbeats.cancel()) };
    };
    onTestFinished(() => pulse.close());
    return { ...path, pulse, presence, join, session: await join(`node-${name}`) };
  };
  const servers = [await startServer("a"), await startServer("b"), await startServer("c")] as const;
  await clock.advance(20_000);
  const lost = new Set<string>();
  observer.onChange(() => {
    for (const name of names) {
      if (!observer.isLive(`node-${name}`)) lost.add(`node-${name}`);
      if (!observer.servers().some(({ id }) => id === name)) lost.add(`server-${name}`);
    }
  });
  const lostAfter = async (ms: number) => {
    await clock.advance(ms);
    return [...lost].sort();
  };
  return { clock, truth, observer, servers, startServer, lostAfter };
}

describe("no node and no server is lost", () => {
  test.each([4000, 12_000, 60_000])(
    "in a stall of %i ms, after which one server returns late",
    async (ms) => {
      const { clock, servers, lostAfter } = await fabric();
      const [a, b, late] = servers;
      for (const server of servers) server.stall();
      await clock.advance(ms);
      for (const server of [a, b]) server.resume();
      await clock.advance(6000);
      late.resume();
      expect(await lostAfter(200_000)).toEqual([]);
    },
  );

  test("when a former leader of etcd revokes the short leases without a sign of a stall", async () => {
    const { truth, lostAfter } = await fabric();
    for (const { lease } of (await truth.range("pulses/")).items) await truth.revokeLease(lease as string);
    expect(await lostAfter(30_000)).toEqual([]);
  });

  test("when an agent loses its session in a stall, and can join only afterwards", async () => {
    const { clock, servers, lostAfter } = await fabric();
    const [a, b] = servers;
    for (const server of servers) server.stall();
    void a.session.end();
    await clock.advance(30_000);
    for (const server of servers) server.resume();
    await clock.advance(5000);
    await b.join("node-a");
    expect(await lostAfter(200_000)).toEqual([]);
  });
});

describe("an agent that is 250 ms away gets 4 s more to join another server", () => {
  test("after the end of its session", async () => {
    const { clock, servers, lostAfter } = await fabric();
    const session = await servers[0].join("node-a", 250);
    await servers[0].session.end();
    await clock.advance(5000);
    await session.end();
    expect([await lostAfter(11_000), await lostAfter(2000)]).toEqual([[], ["node-a"]]);
  });

  test("after the death of its server", async () => {
    const { clock, servers, lostAfter } = await fabric();
    await servers[0].join("distant", 250);
    await clock.advance(5000);
    servers[0].stall();
    expect([await lostAfter(11_000), await lostAfter(2000)]).toEqual([[], ["node-a", "server-a"]]);
  });

  test("but is told so only when the store has the longer pulse", async () => {
    const { clock, servers } = await fabric();
    const [a] = servers;
    await a.join("distant", 250);
    a.stall();
    await clock.advance(2000);
    expect(a.pulse.allowsFor(250)).toBe(false);
    a.resume();
    await clock.advance(2000);
    expect([250, 280, 600].map((ms) => a.pulse.allowsFor(ms))).toEqual([true, true, false]);
  });
});

describe("within 10 s", () => {
  test("a node whose agent has died is down", async () => {
    const { servers, lostAfter } = await fabric();
    await servers[0].session.end();
    expect([await lostAfter(7000), await lostAfter(2000)]).toEqual([[], ["node-a"]]);
  });

  test("a dead server is gone with its node, but not with one that has moved", async () => {
    const { servers, observer, lostAfter } = await fabric();
    const [a, b] = servers;
    await a.join("moving");
    a.stall();
    await b.join("moving");
    expect([await lostAfter(7000), await lostAfter(2000)]).toEqual([[], ["node-a", "server-a"]]);
    expect(observer.isLive("moving")).toBe(true);
  });

  test("a server that was cut off is back with its node", async () => {
    const { clock, servers, observer } = await fabric();
    servers[0].stall();
    await clock.advance(30_000);
    servers[0].resume();
    await clock.advance(3000);
    expect([observer.isLive("node-a"), observer.servers().length]).toEqual([true, 3]);
  });

  test("after a stall, a node that died during it is down", async () => {
    const { clock, servers, lostAfter } = await fabric();
    for (const server of servers) server.stall();
    await clock.advance(30_000);
    for (const server of servers.slice(1)) server.resume();
    expect(await lostAfter(10_000)).toEqual(["node-a", "server-a"]);
  });

  test("a server that starts finds the nodes of servers that died before", async () => {
    const { clock, servers, startServer, lostAfter } = await fabric();
    for (const server of servers) server.stall();
    await clock.advance(30_000);
    await startServer("d");
    expect(await lostAfter(10_000)).toHaveLength(6);
  });
});
