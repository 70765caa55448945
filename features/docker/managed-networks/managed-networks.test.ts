import { expect, onTestFinished, test } from "vitest";
import { FabricError } from "../../../base/errors/index.ts";
import { defineNetwork } from "../../../ipam/index.ts";
import { MemoryStore } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import type { EngineNetwork } from "../engine/network.ts";
import { ManagedNetworks, managedNetworkLimits } from "./managed-networks.ts";
import { readManaged } from "./record.ts";

const shop = defineNetwork({ name: "shop", pools: [{ cidr: "10.50.0.0/16" }], docker: true }, 0);

/** An agent with the network `shop`, and an engine in memory. */
function open() {
  const clock = new ManualClock();
  const journal = new MemoryStore({ clock });
  const state = {
    desired: [shop],
    listed: [] as EngineNetwork[],
    lists: 0,
    changes: 0,
    isRunning: true,
    isCurrent: true,
    isInJournal: true,
    refusal: "",
    stopsBeforeChange: false,
  };
  const quiet = () => undefined;
  const managed = new ManagedNetworks({
    engine: {
      socketPath: "/run/docker.sock",
      dockerVersion: "26.1.5",
      id: async () => "engine",
      containers: async () => [],
      async listNetworks() {
        state.lists++;
        if (!state.isRunning) throw new Error("no engine");
        return state.listed;
      },
      async change(method, _path, body) {
        const id = `n${++state.changes}`;
        if (state.stopsBeforeChange) throw new FabricError("DOCKER_ENGINE_UNREACHABLE", "it is stopped");
        if (state.refusal) throw new Error(state.refusal);
        const { Name: name = "", Labels: labels = {} } = { ...body } as {
          Name?: string;
          Labels?: EngineNetwork["labels"];
        };
        const made = {
          id,
          name,
          labels,
          driver: "heddle",
          ipamDriver: "heddle",
          endpoints: [],
          addresses: [],
        };
        state.listed = method === "POST" ? [{ ...made, subnets: shop.pools.map(({ cidr }) => cidr) }] : [];
        return { Id: id };
      },
    },
    swarm: {
      read: async () => ({ swarm: undefined, plugin: "absent", problems: [] }),
      take: async () => expect.unreachable(),
    },
    journal,
    clock,
    log: { info: quiet, warn: quiet, debug: quiet },
    networks: () => state.desired,
    hasIpv6: true,
    isCurrent: () => state.isCurrent,
    isConnected: () => state.isRunning,
    fabricNetworkOf: () => (state.isInJournal ? "shop" : undefined),
  });
  onTestFinished(() => managed.close());
  const noteView = () => {
    managed.noteView();
    return expect.poll(() => managed.rows()[0]?.state).not.toBe("starting");
  };
  return { managed, state, clock, journal, noteView };
}

test("creates the network, is starting until then, and asks the engine nothing afterwards", async () => {
  const { managed, state, clock, noteView } = open();
  const created = noteView();
  expect(managed.rows()).toMatchObject([{ state: "starting" }]);
  await created;
  expect(managed.rows()).toMatchObject([{ state: "ok", summary: "1 network: shop" }]);
  managed.noteView();
  managed.noteEngine("members");
  await clock.advance(3_600_000);
  expect(state).toMatchObject({ lists: 1, changes: 1 });
});

test("a host without Docker has no problem and no timer, and gets the network when Docker starts", async () => {
  const { managed, state, clock, noteView } = open();
  state.isRunning = false;
  await noteView();
  await clock.advance(3_600_000);
  expect([state.lists, managed.rows()[0]?.state]).toEqual([1, "ok"]);
  state.isRunning = true;
  managed.noteEngine("networks");
  await expect.poll(() => state.listed).toHaveLength(1);
});

test("a removal waits for a current view without asking the engine, and then clears the journal", async () => {
  const { managed, state, clock, journal, noteView } = open();
  await noteView();
  Object.assign(state, { desired: [], isCurrent: false });
  managed.noteView();
  await managed.pending();
  const { lists } = state;
  await clock.advance(60_000);
  expect([state.lists, state.listed.length]).toEqual([lists, 1]);
  state.isCurrent = true;
  await clock.advance(managedNetworkLimits.postponedMs);
  await expect.poll(() => state.listed).toEqual([]);
  await managed.pending();
  await managed.pending();
  expect(await readManaged(journal)).toBeUndefined();
});

test("a refusal is a problem with the engine's reason until a retry succeeds", async () => {
  const { managed, state, clock, noteView } = open();
  state.refusal = "plugin not found";
  await noteView();
  expect(managed.rows()[0]?.problems).toMatchObject([{ summary: 'create "shop": plugin not found' }]);
  state.refusal = "";
  await clock.advance(managedNetworkLimits.retryMs);
  await expect.poll(() => managed.rows()[0]?.state).toBe("ok");
});

test("a network is not replaced again and again if the engine calls another agent", async () => {
  const { managed, state, noteView } = open();
  state.isInJournal = false;
  await noteView();
  await managed.pending();
  await managed.pending();
  expect(state.changes).toBe(1);
});

test("an engine that has restarted during a pass is judged only after the next one", async () => {
  const { managed, state, noteView } = open();
  state.stopsBeforeChange = true;
  await noteView();
  state.stopsBeforeChange = false;
  managed.noteEngine("networks");
  expect(managed.rows()).toMatchObject([{ state: "starting" }]);
  await expect.poll(() => managed.rows()).toMatchObject([{ state: "ok", summary: "1 network: shop" }]);
});

test("the row keeps a problem while the agent works on another change", async () => {
  const { managed, state, noteView } = open();
  state.refusal = "plugin not found";
  await noteView();
  state.desired = [shop, defineNetwork({ name: "lab", pools: [{ cidr: "10.51.0.0/16" }], docker: true }, 0)];
  managed.noteView();
  expect(managed.rows()).toMatchObject([
    { state: "degraded", problems: [{ code: "docker-network-refused" }] },
  ]);
});

test("a wait lasts until the fabric's status has lost a solved problem", async () => {
  const { managed, state, clock, noteView } = open();
  state.refusal = "plugin not found";
  await noteView();
  await clock.advance(60_000);
  state.desired = [];
  managed.noteView();
  await expect.poll(() => managed.rows()).toEqual([]);
  expect(await managed.pending()).toBeDefined();
  await clock.advance(3000);
  expect(await managed.pending()).toBeUndefined();
});
