import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Runner } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import type { ControlClient } from "../../../control/index.ts";
import { AddressAssigner, drawServiceRanges, type ServiceRecord } from "../../../registry/index.ts";
import { RunningTime } from "../../../store/index.ts";
import { service, TestFabric, type TestServer } from "../../../test/control/fabric.ts";
import type { AgentHooks } from "../../agent/agent-part.ts";
import { answerBarrier } from "../../agent/barrier/catch-up.ts";
import { answerByKind } from "../../agent/connection/questions.ts";
import { pendingWork } from "../../process/barrier.ts";
import { AgentQuestions } from "../addresses/agent-questions.ts";
import type { ServerHooks } from "../server-part.ts";
import { Barrier, type BarrierOptions } from "./barrier.ts";

let fabric: TestFabric;
let ending: AbortController;

beforeEach(() => {
  fabric = new TestFabric();
  ending = new AbortController();
});

afterEach(() => {
  ending.abort();
  return fabric.close();
});

function barrierOf(registry: BarrierOptions["registry"], sessions: NonNullable<ServerHooks["sessions"]>) {
  const { store, clock } = fabric;
  const barrier = new Barrier({ store, clock, registry, parts: [{ sessions }], ending: ending.signal });
  const askHere = sessions.askNode.bind(sessions);
  const questions = new AgentQuestions({
    store,
    clock,
    askHere,
    isLive: () => true,
    onEmptyBlocksWanted: () => undefined,
  });
  questions.onAsked((key, item) => barrier.asked(key, item));
  void questions.serve();
  ending.signal.addEventListener("abort", () => questions.close());
  return (timeoutMs = 20_000, includesDown = false) => barrier.wait({ timeoutMs, includesDown });
}

async function server() {
  const started = await fabric.server();
  return { ...started, wait: barrierOf(started.registry, started.server) };
}

async function agent(name: string, servers: readonly TestServer[], part: AgentHooks = {}) {
  const services: ServiceRecord[] = [];
  const changes = new Listeners();
  const barrier = (json: string) =>
    answerBarrier(json, { client, clock: fabric.clock, parts: [part], isServing: () => true });
  const client: ControlClient = fabric.agent(
    servers.map(({ address }) => address),
    {
      node: fabric.identity(name),
      onQuestion: (json) => answerByKind([{ answers: { barrier } }], json),
      registrations: {
        registrations: () => ({ services, checks: [] }),
        onChange: (listener) => changes.add(listener),
      },
    },
  ).client;
  await expect.poll(() => client.state.connected).toBe(true);
  const register = (id: string, more: Partial<ServiceRecord> = {}) => {
    services.push(service(name, id, more));
    changes.notify();
  };
  return { client, register };
}

test("wait() covers a change, and what the node of another server publishes in reaction", async () => {
  const first = await server();
  const second = await server();
  const one = await agent("one", [first]);
  const two = await agent("Two", [second]);
  const members = one.client.subscribe("service/member");
  const view = two.client.subscribe("fabric");
  view.onChange(({ puts }) => {
    if (puts.keys().some((key) => key.endsWith("/web"))) two.register("member");
  });
  await fabric.createNetwork("web");
  expect(await first.wait()).toMatchObject({ complete: true, applied: 2, lagging: [], down: [] });
  expect(members.items.size).toBe(1);
  await expect.poll(async () => (await fabric.store.range("questions/")).items).toEqual([]);
});

test("wait() names the servers until one of them gives a service its address", async () => {
  const first = await server();
  const one = await agent("one", [first]);
  const address = one.client.subscribe("service-address/db");
  one.register("db", { meta: { "heddle-virtual": "true" } });
  await expect.poll(async () => (await first.wait(500)).serversWaitFor).toBe("the address of a service");
  const waiting = first.wait();
  const assigner = new AddressAssigner({
    store: fabric.store,
    registry: first.registry,
    clock: fabric.clock,
    ages: new RunningTime(fabric.store, fabric.clock),
    rangesAfter: async () => drawServiceRanges(() => true),
    onFailure: (error) => expect.unreachable(String(error)),
  });
  expect(await waiting).toMatchObject({ complete: true });
  expect(address.items.size).toBe(1);
  await assigner.close();
});

test("wait() blames the store only for a request that fails or has had a second", async () => {
  const first = await server();
  const barrier = vi.spyOn(first.registry, "barrier").mockReturnValue(new Promise(() => {}));
  expect((await first.wait(1)).serversWaitFor).toContain("try a longer timeout");
  expect((await first.wait(2500)).serversWaitFor).toBe("their store");
  barrier.mockRejectedValue(new Error("no leader"));
  expect((await first.wait(900)).serversWaitFor).toBe("their store: no leader");
});

test("wait() names a node that lags with what it waits for, and ends when it has caught up", async () => {
  const first = await server();
  const second = await server();
  let pending: string | undefined = "the members of a selector";
  await agent("quick", [first]);
  await agent("slow", [second], { pending: () => pending });
  await expect
    .poll(() => first.wait(1000))
    .toMatchObject({ complete: false, lagging: [{ node: "slow", waitsFor: pending }] });
  // More barriers than an agent takes questions.
  const waiting = Promise.all(Array.from({ length: 10 }, () => first.wait()));
  pending = undefined;
  expect((await waiting).map(({ applied }) => applied)).toEqual(Array(10).fill(2));
});

test("wait() only names a node that is down", async () => {
  const first = await server();
  await agent("new", [first]);
  await (await agent("gone", [first])).client.close({ goodbye: true });
  expect(await first.wait()).toMatchObject({ complete: true, applied: 1, down: ["gone"] });
  expect(await first.wait(200, true)).toMatchObject({
    complete: false,
    lagging: expect.arrayContaining([{ node: "gone", waitsFor: "its agent, which is down" }]),
  });
});

test("wait() names a loop of an agent or a server until its requested pass has ended", async () => {
  const first = await server();
  const { promise, resolve } = Promise.withResolvers<void>();
  new Runner({ action: "count sheep", clock: fabric.clock, isPromised: true, pass: () => promise }).request();
  const waitsFor = "background work: count sheep";
  await expect.poll(async () => (await first.wait(500)).serversWaitFor).toBe(waitsFor);
  await agent("one", [first]);
  await expect.poll(async () => (await first.wait(1000)).lagging).toEqual([{ node: "one", waitsFor }]);
  resolve();
  expect(await first.wait()).toMatchObject({ complete: true, applied: 1 });
});

test("wait() ends beside a loop that hangs, one that keeps failing and one that is never idle", async () => {
  const log = { info: vi.fn() };
  const { clock } = fabric;
  const first = await server();
  await agent("one", [first]);
  const busy = () => clock.sleep(5).then(() => loops[2]?.request());
  const loops: Runner[] = [
    () => new Promise(() => {}),
    () => Promise.reject(new FabricError("STORE_UNAVAILABLE", "broken")),
    busy,
  ].map((pass, at) => new Runner({ action: `loop ${at}`, clock, retryMs: 5, pass }));
  for (const loop of loops) loop.request();
  try {
    expect(await first.wait()).toMatchObject({ complete: true, applied: 1 });
    pendingWork(clock, log)();
    expect(log.info).toHaveBeenCalledWith({ action: "loop 0" }, expect.stringContaining("slow"));
  } finally {
    for (const loop of loops) loop.stop();
  }
});

test("wait() follows a node to another server", async () => {
  const first = await server();
  const second = await server();
  const asked = Promise.withResolvers<void>();
  const moving = await agent("moving", [second, first], {
    pending() {
      asked.resolve();
      return moving.client.state.address === first.address ? undefined : "another server";
    },
  });
  const waiting = first.wait();
  await asked.promise;
  await second.close();
  expect(await waiting).toMatchObject({ complete: true, applied: 1 });
});

test("wait() ends while the fabric keeps changing", async () => {
  const first = await server();
  let count = 0;
  const busy = await agent("busy", [first], { pending: () => void busy.register(`s${count++}`) });
  expect(await first.wait()).toMatchObject({ complete: true });
  expect(count).toBeGreaterThan(0);
});

test("5,000 nodes of another server cost fewer than 100 writes", async () => {
  const { registry } = await fabric.server();
  const names = Array.from({ length: 5000 }, (_, index) => `n${index}`);
  const nodes = names.map((name) => ({ name, fabric: {} }));
  const overrides: Record<string | symbol, unknown> = { nodes: () => nodes, isLive: () => true };
  const large = new Proxy(registry, {
    get(target, key) {
      const value = overrides[key] ?? Reflect.get(target, key);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
  const absent = new FabricError("CONTROL_NODE_UNREACHED", "absent", { details: { reason: "absent" } });
  const viewsCaughtUp = async () => undefined;
  barrierOf(large, { viewsCaughtUp, connectedNodes: () => names, askNode: async () => "{}" });
  const wait = barrierOf(large, {
    viewsCaughtUp,
    connectedNodes: () => [],
    askNode: () => Promise.reject(absent),
  });
  const { revision } = await fabric.store.range("");
  expect(await wait()).toMatchObject({ complete: true, applied: 5000 });
  expect((await fabric.store.range("")).revision - revision).toBeLessThan(100);
});
