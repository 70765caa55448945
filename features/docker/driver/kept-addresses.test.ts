import { setImmediate } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { quarantineDefaultMs } from "../../../ipam/node/node-ipam.ts";
import { type FakeContainer, LockingEngine } from "../../../test/fakes/locking-engine.ts";
import { dockerNode, dockerRig } from "../../../test/lab/docker-rig.ts";
import { parseListedContainer } from "../engine/listed-container.ts";
import { collectorLimits } from "./collector.ts";
import { keptAddressLimits } from "./kept-addresses.ts";
import { requesterLimits } from "./requester.ts";

async function host(pool: { cidr: string; blockPrefix?: number } = { cidr: "10.1.0.0/24" }, SubPool = "") {
  const engine = new LockingEngine();
  const node = await dockerNode({ name: "shop", pools: [pool] });
  node.containers = engine;
  let rig = await dockerRig(node);
  onTestFinished(() => rig.stop());
  engine.callDriver = (method, message) => rig.call(method, message);
  const made = await rig.call("IpamDriver.RequestPool", { AddressSpace: "heddle", Pool: pool.cidr, SubPool });
  engine.poolId = String(made["PoolID"]);
  const IPv4Data = [{ AddressSpace: "heddle", Pool: pool.cidr }];
  await rig.call("NetworkDriver.CreateNetwork", { NetworkID: engine.networkId, IPv4Data });
  /** Lets time pass until the work ends. */
  const during = async <T>(work: Promise<T>): Promise<T> => {
    let isDone = false;
    const done = work.finally(() => {
      isDone = true;
    });
    done.catch(() => undefined);
    for (let steps = 0; !isDone && steps < 5000; steps++) {
      await setImmediate();
      await node.clock.advance(5);
    }
    return done;
  };
  return {
    engine,
    node,
    during,
    rig: () => rig,
    start: (container: FakeContainer) => during(engine.start(container)),
    stop: (container: FakeContainer) => during(engine.stop(container)),
    async restartAgent() {
      await rig.stop();
      rig = await dockerRig(node);
    },
    async endQuarantines() {
      await node.clock.advance(quarantineDefaultMs);
      await rig.ipam.tick();
    },
  };
}

test.each([
  ["IPv4", "10.1.0.0/24", ""],
  ["a range smaller than a block", "10.1.0.0/24", "10.1.0.16/29"],
])("a container gets its address back, and another one does not: %s", async (_, cidr, range) => {
  const { engine, start, stop, endQuarantines } = await host({ cidr }, range);
  const app = engine.create("app");
  const ip = await start(app);
  await stop(app);
  expect(await start(app)).toBe(ip);
  await stop(app);
  await endQuarantines();
  expect(await start(engine.create("other"))).not.toBe(ip);
  expect(await start(app)).toBe(ip);
});

test("a running container that joins the network does not get the address of a stopped one", async () => {
  const { engine, start, stop } = await host();
  const app = engine.create("app");
  const ip = await start(app);
  await stop(app);
  const other = engine.create("other", { isRunning: true, isInNetwork: false });
  // The stopped container is busy too, for example with `docker cp`.
  const copy = Promise.withResolvers<void>();
  void app.lock.run(() => copy.promise);
  expect(await start(other)).not.toBe(ip);
  copy.resolve();
  expect(await start(app)).toBe(ip);
});

test.each([
  ["stops in another network for seconds", { isRunning: true, isInNetwork: false }, 3000, true],
  [
    "restarts in another network, and never ends that",
    { isRunning: true, isInNetwork: false },
    60_000,
    false,
  ],
  ["starts with a fixed address", { hasFixedAddress: true }, 60_000, false],
] as const)("a container keeps its address beside one that %s", async (_, state, busyMs, staysRunning) => {
  const { engine, node, start, stop } = await host();
  const app = engine.create("app");
  const ip = await start(app);
  await stop(app);
  const other = engine.create("other", state);
  void other.lock.run(() => new Promise<void>((resolve) => node.clock.setTimer(busyMs, resolve)));
  node.clock.setTimer(2000, () => Object.assign(other, { isRunning: staysRunning }));
  expect(await start(app)).toBe(ip);
});

test.each([false, true])(
  "a replica's successor gets its address, and a namesake does not (names: %s)",
  async (sendsNames) => {
    const { engine, start, stop } = await host();
    engine.sendsNames = sendsNames;
    const old = engine.create("app", { replica: "shop/app/1/app" });
    const ip = await start(old);
    await stop(old);
    engine.all.delete(old);
    const namesake = engine.create("app");
    expect(await start(namesake)).not.toBe(ip);
    await stop(namesake);
    engine.all.delete(namesake);
    expect(await start(engine.create("app", { replica: "shop/app/1/app" }))).toBe(ip);
  },
);

async function hostWithThree() {
  const made = await host();
  const all = ["a", "b", "c"].map((name) => made.engine.create(name));
  const ips = [];
  for (const each of all) ips.push(await made.start(each));
  return { ...made, all, ips };
}

test("containers that restart at once keep their addresses", async () => {
  const { engine, during, all, ips } = await hostWithThree();
  const restarts = all.map((each) => engine.stop(each).then(() => engine.start(each)));
  expect(await during(Promise.all(restarts))).toEqual(ips);
});

test("an engine that shuts down behind systemd's socket stops its containers before it would give up on them", async () => {
  const { engine, node, start, during } = await host();
  const all = ["web", "db", "cache"].map((name) => engine.create(name));
  for (const each of all) await start(each);
  await during(node.clock.sleep(1000));
  engine.serving = new Promise(() => {});
  const startMs = node.clock.monotonicMs();
  await during(Promise.all(all.map((each) => engine.stop(each))));
  expect(node.clock.monotonicMs() - startMs).toBeLessThan(3000);
});

test("of containers that start at once, the last keeps its address, and none gets that of another", async () => {
  const { engine, rig, during, start, stop, all, ips } = await hostWithThree();
  const lost = () =>
    rig()
      .driver.journal.kept.list()
      .flatMap(({ former }) => former ?? []);
  await during(Promise.all(all.map((each) => engine.stop(each))));
  const now = await during(Promise.all(all.map((each) => engine.start(each))));
  expect(now.map((ip) => ips.indexOf(ip))).toEqual([-1, -1, 2]);
  for (const each of all) await stop(each);
  expect(lost()).toEqual(ips.slice(0, 2));
  for (const [at, each] of all.entries()) expect(await start(each)).toBe(now[at]);
  expect(lost()).toEqual([]);
});

test("an engine that sends names keeps all addresses, even while it starts", async () => {
  const { engine, rig, during, all, ips } = await hostWithThree();
  engine.sendsNames = true;
  const startAll = () => during(Promise.all(all.toReversed().map((each) => engine.start(each))));
  await during(Promise.all(all.map((each) => engine.stop(each))));
  expect((await startAll()).toReversed()).toEqual(ips);
  engine.crash();
  const api = Promise.withResolvers<void>();
  engine.serving = api.promise;
  await rig().call("Plugin.Activate");
  expect((await startAll()).toReversed()).toEqual(ips);
  api.resolve();
});

test.each([
  ["has seen", true],
  ["has missed, and refuses the starts until the engine answers", false],
])("containers keep their addresses through a swap of names that the agent %s", async (_, isSeen) => {
  const { engine, node, rig, restartAgent, during, start, all, ips } = await hostWithThree();
  engine.sendsNames = true;
  for (const [at, each] of all.entries()) each.name = "bca".charAt(at);
  if (isSeen) for (const { id } of all) rig().driver.noteNames({ id });
  await during(new Promise<void>((resolve) => node.clock.setTimer(100, resolve)));
  engine.crash();
  const api = Promise.withResolvers<void>();
  engine.serving = api.promise;
  if (isSeen) await rig().call("Plugin.Activate");
  else {
    await restartAgent();
    for (const each of all) await expect(start(each)).rejects.toThrow("DOCKER_ENGINE_STARTING");
    api.resolve();
  }
  for (const [at, each] of all.entries()) expect(await start(each)).toBe(ips[at]);
  api.resolve();
});

test("a starting engine is refused if it stopped before the agent could read a new name", async () => {
  const { engine, rig, start } = await host();
  engine.sendsNames = true;
  const app = engine.create("app");
  await start(app);
  engine.crash();
  const api = Promise.withResolvers<void>();
  engine.serving = api.promise;
  app.name = "old";
  const namesake = engine.create("app");
  rig().driver.noteNames();
  await rig().call("Plugin.Activate");
  await expect(start(namesake)).rejects.toThrow("DOCKER_ENGINE_STARTING");
  api.resolve();
});

test.each([false, true])(
  "a renamed replica keeps its address beside a new one (names: %s)",
  async (sendsNames) => {
    const { engine, rig, start, stop } = await host();
    engine.sendsNames = sendsNames;
    const old = engine.create("app", { replica: "shop/app/1/app" });
    const ip = await start(old);
    await stop(old);
    Object.assign(old, { name: "old", replica: "shop/app/1/old" });
    rig().driver.noteNames();
    await expect.poll(() => rig().driver.journal.kept.list()).toMatchObject([{ name: "old" }]);
    expect(await start(engine.create("app", { replica: "shop/app/1/app" }))).not.toBe(ip);
    expect(await start(old)).toBe(ip);
  },
);

test("after a power cut, the starting engine is refused, and later starts get the previous addresses", async () => {
  const { engine, rig, restartAgent, start, all, ips } = await hostWithThree();
  engine.crash();
  const api = Promise.withResolvers<void>();
  engine.serving = api.promise;
  await restartAgent();
  for (const each of all) await expect(start(each)).rejects.toThrow("DOCKER_ENGINE_STARTING");
  api.resolve();
  for (const [at, each] of all.entries()) expect(await start(each)).toBe(ips[at]);
  expect(rig().ipam.leases()).toHaveLength(all.length);
  expect(rig().endpoints.list()).toHaveLength(all.length);
});

test("after a restart of the agent, a slow engine delays a start, and the container keeps its address", async () => {
  const { engine, node, restartAgent, start, stop } = await host();
  const app = engine.create("app");
  const ip = await start(app);
  await stop(app);
  engine.serving = new Promise((resolve) => node.clock.setTimer(10_000, resolve));
  await restartAgent();
  expect(await start(app)).toBe(ip);
});

test("a container starts with a new address if the engine's API fails", async () => {
  const { engine, start, stop } = await host();
  const app = engine.create("app");
  const ip = await start(app);
  await stop(app);
  engine.network = () => Promise.reject(new Error("no answer"));
  expect(await start(app)).not.toBe(ip);
});

test("a kept address is the last that others get, and its container does not skip their quarantine", async () => {
  const { engine, rig, start, stop, endQuarantines } = await host({ cidr: "10.1.0.0/28", blockPrefix: 29 });
  const app = engine.create("app");
  const ip = await start(app);
  await stop(app);
  await endQuarantines();
  const { ipam } = rig();
  await ipam.releaseIdleBlocks();
  const owner = (at: number) => ({ containerId: `pod${at}`, ifname: "eth0" });
  const given = [];
  for (let at = 0; at < 14; at++)
    given.push((await ipam.allocate({ network: "shop", owner: owner(at) }))[0]?.ip);
  expect(given.indexOf(ip)).toBe(13);
  await expect(start(app)).rejects.toThrow("IPAM_POOL_EXHAUSTED");
  await ipam.release("shop", owner(13));
  await expect(start(app)).rejects.toThrow("IPAM_POOL_EXHAUSTED");
  await endQuarantines();
  expect(await start(app)).toBe(ip);
});

test("the record of an address lasts as long as its container", async () => {
  const { engine, node, rig, start, stop } = await host();
  const app = engine.create("app");
  await start(app);
  await stop(app);
  node.engine = [await engine.network()];
  const keptAfterGrace = async () => {
    await rig().driver.collector.collectNow();
    await node.clock.advance(collectorLimits.graceMs);
    await rig().driver.collector.collectNow();
    return rig().driver.journal.kept.list();
  };
  expect(await keptAfterGrace()).toMatchObject([{ name: "app" }]);
  const { reads } = engine;
  await keptAfterGrace();
  expect(engine.reads).toBe(reads);
  engine.all.delete(app);
  rig().driver.noteNames({ id: app.id, isRemoved: true });
  expect(await keptAfterGrace()).toEqual([]);
});

test("a record stays although the event of its container's creation was lost", async () => {
  const { engine, node, rig, start, stop } = await host();
  for (const name of ["listed", "unannounced"]) {
    const container = engine.create(name);
    await start(container);
    await stop(container);
  }
  node.engine = [await engine.network()];
  for (let round = 0; round < 2; round++) {
    await rig().driver.collector.collectNow();
    await node.clock.advance(collectorLimits.graceMs);
  }
  expect(rig().driver.journal.kept.list()).toHaveLength(2);
});

test.each([
  ["of other networks", false, false],
  ["of its own network, on an engine that sends names", true, true],
])("a creation and a restart read no stopped containers %s", async (_, isInNetwork, sendsNames) => {
  const readsBeside = async (leftovers: number) => {
    const { engine, node, rig, during, start, stop } = await host();
    engine.sendsNames = sendsNames;
    for (let count = 0; count < leftovers; count++) engine.create(`leftover${count}`, { isInNetwork });
    const app = engine.create("app");
    const ip = await start(app);
    await stop(app);
    engine.reads = 0;
    rig().driver.noteNames({ id: engine.create("plain", { isInNetwork: false }).id });
    expect(await start(app)).toBe(ip);
    await during(node.clock.sleep(1000));
    return engine.reads;
  };
  expect(await readsBeside(300)).toBe(await readsBeside(30));
});

test("a container keeps its address although ruling out the others takes longer than the time limit", async () => {
  const { engine, node, start, stop } = await host();
  const app = engine.create("app");
  const ip = await start(app);
  await stop(app);
  const inspectionMs = 200;
  const leftovers = (1.1 * requesterLimits.lockProbesMax * keptAddressLimits.identifyMs) / inspectionMs;
  for (let count = 0; count < leftovers; count++) engine.create(`leftover${count}`);
  const settled = engine.settled.bind(engine);
  engine.settled = (id) => node.clock.sleep(inspectionMs).then(() => settled(id));
  expect(await start(app)).toBe(ip);
});

test("a container that was disconnected while it ran gets its address back", async () => {
  const { engine, start, stop } = await host();
  const app = engine.create("app");
  const ip = await start(app);
  await stop(app);
  Object.assign(app, { isRunning: true, isInNetwork: false });
  expect(await start(app)).toBe(ip);
});

test.each([
  ["a replica", "/shop-app-1", {}, "shop/app/1/shop-app-1"],
  ["a replica during its recreation", "/0123456789ab_shop-app-1", {}, "shop/app/1/shop-app-1"],
  ["a container of `compose run`", "/shop-app-1", { "com.docker.compose.oneoff": "True" }, undefined],
  [
    "a container of an image that Compose built",
    "/x",
    { "com.docker.compose.container-number": "" },
    undefined,
  ],
])("the identity of %s", (_, name, labels, replica) => {
  const Labels = {
    "com.docker.compose.oneoff": "False",
    "com.docker.compose.project": "shop",
    "com.docker.compose.service": "app",
    "com.docker.compose.container-number": "1",
    ...labels,
  };
  expect(
    parseListedContainer({ Id: "1", Names: ["/proxy/link", name], State: "exited", Labels })?.replica,
  ).toBe(replica);
});
