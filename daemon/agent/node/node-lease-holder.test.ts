/** A node whose node lease ends while it is in use: no endpoint keeps an address that another node may get. */
import { beforeEach, expect, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import type { ServerWelcome } from "../../../control/index.ts";
import { type NetworkRecord, NodeIpam, PoolAuthority, storeLeaseJournal } from "../../../ipam/index.ts";
import { Reconciler } from "../../../overlay/index.ts";
import { type AttachRequest, type EndpointLinks, EndpointService } from "../../../plugins/index.ts";
import { MemoryStore } from "../../../store/index.ts";
import { MemoryKernel } from "../../../test/fakes/kernel/memory-kernel.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { NodeLeaseHolder } from "./node-lease-holder.ts";

const netns = "/run/netns/c1";
const request: AttachRequest = {
  containerId: "c1",
  ifname: "eth0",
  network: "web",
  origin: { plugin: "cni", name: "web" },
  form: { kind: "interface", netns },
  addresses: [],
};
const reclaimAfterMs = 24 * 3600_000;

let clock: ManualClock;
let pools: PoolAuthority;
let journal: MemoryStore;
let kernel: MemoryKernel;
let ipam: NodeIpam;
let endpoints: EndpointService;
let nodeLease: NodeLeaseHolder;
let relinquished: number[];
let relinquish: (epoch: number) => Promise<void>;
/** Delays or fails the kernel's attach and detach operations. */
let gate: { attach: Promise<void>; detach: () => Promise<void> };

beforeEach(async () => {
  clock = new ManualClock();
  pools = new PoolAuthority(new MemoryStore({ clock }), clock);
  await pools.createNetwork({ name: "web", pools: [{ cidr: "10.9.0.0/24" }] });
  journal = new MemoryStore({ clock });
  kernel = new MemoryKernel();
  kernel.addNetns(netns);
  relinquished = [];
  relinquish = async (epoch) => void relinquished.push(epoch);
  gate = { attach: Promise.resolve(), detach: async () => undefined };
  const networks = new Map<string, NetworkRecord>((await pools.networks()).map((one) => [one.name, one]));
  ipam = await NodeIpam.open({
    journal: storeLeaseJournal(journal, "leases/"),
    source: pools.asBlockSource("n1", () => ipam.epoch() ?? 0, networks),
    clock,
    bootClock: { now: () => ({ bootId: "b", steadyMs: clock.monotonicMs(), uptimeMs: clock.monotonicMs() }) },
  });
  const reconciler = new Reconciler({
    kernel,
    journal: { load: async () => undefined, save: async () => undefined },
    clock,
  });
  const links: EndpointLinks = {
    attach: async (spec) => {
      await gate.attach;
      return reconciler.attach(spec);
    },
    detach: async (target) => {
      await gate.detach();
      await reconciler.detach(target);
    },
    check: (spec) => reconciler.check(spec),
  };
  endpoints = await EndpointService.open({ addresses: ipam, links, store: journal, clock, mtu: () => 1450 });
  nodeLease = await NodeLeaseHolder.open({
    journal,
    clock,
    ipam,
    endpoints,
    relinquish: (epoch) => relinquish(epoch),
    log: { error: () => undefined, warn: () => undefined } as never,
  });
});

async function welcome(storeId = "s1", ownEpoch = nodeLease.current?.epoch): Promise<ServerWelcome> {
  const { epoch } = await pools.joinNode("n1", ownEpoch);
  const sentAtMs = clock.monotonicMs();
  return {
    server: "s",
    version: "t",
    datacenter: "dc1",
    storeId,
    revision: 1,
    takenOver: false,
    epoch,
    reclaimAfterMs,
    sentAtMs,
  };
}

/** Joins a new node lease that is not in the journal, as after `heddle node forget`. */
async function joinsAnew(): Promise<{ readonly earlier: number; readonly joining: Promise<void> }> {
  const earlier = ipam.epoch() ?? 0;
  await pools.forgetNode("n1");
  return { earlier, joining: nodeLease.joined(await welcome()) };
}

const attachedAddresses = () => endpoints.links().flatMap(({ addresses }) => addresses);
const kernelRoutes = async () => (await kernel.routes({ protocol: 72 })).map(({ to }) => to);

test("a new node lease detaches the endpoints of the old one, and releases its blocks after a quarantine", async () => {
  await nodeLease.joined(await welcome());
  await endpoints.attach(request);
  const { earlier, joining } = await joinsAnew();
  await joining;
  expect([attachedAddresses(), await kernelRoutes(), relinquished]).toEqual([[], [], []]);
  await clock.advance(30_000);
  expect(relinquished).toEqual([earlier]);
});

test("an attach that the kernel delays past the end of the node lease returns no invalid address, and is undone", async () => {
  await nodeLease.joined(await welcome());
  let release = () => {};
  gate.attach = new Promise((resolve) => {
    release = resolve;
  });
  const attach = endpoints.attach(request);
  const answer = attach.then(
    () => "answered",
    (error: { code: string }) => error.code,
  );
  await clock.advance(0);
  const { joining } = await joinsAnew();
  await clock.advance(100);
  release();
  await clock.advance(100);
  await joining;
  expect(await answer).toBe("ENDPOINT_LEASE_LOST");
  expect([attachedAddresses(), await kernelRoutes(), endpoints.list()]).toEqual([[], [], []]);
});

test("an attach that exceeds every deadline is detached eventually, and the blocks are kept until then", async () => {
  await nodeLease.joined(await welcome());
  let release = () => {};
  gate.attach = new Promise((resolve) => {
    release = resolve;
  });
  endpoints.attach(request).catch(() => undefined);
  await clock.advance(0);
  const { earlier, joining } = await joinsAnew();
  await clock.advance(60_000);
  await joining;
  expect(relinquished).toEqual([]);
  release();
  await clock.advance(10_000);
  expect([attachedAddresses(), await kernelRoutes(), endpoints.list()]).toEqual([[], [], []]);
  await clock.advance(30_000);
  expect(relinquished).toEqual([earlier]);
});

test("a detach that the kernel refuses is retried, and the blocks are kept until it succeeds", async () => {
  await nodeLease.joined(await welcome());
  await endpoints.attach(request);
  gate.detach = () => Promise.reject(new Error("busy"));
  const { earlier, joining } = await joinsAnew();
  await joining;
  await clock.advance(120_000);
  expect([(await kernelRoutes()).length, relinquished]).toEqual([1, []]);
  gate.detach = async () => undefined;
  await clock.advance(32_000);
  expect([await kernelRoutes(), relinquished]).toEqual([[], [earlier]]);
});

test("blocks are released later if no server can be reached", async () => {
  await nodeLease.joined(await welcome());
  relinquish = () => Promise.reject(new Error("no server"));
  const { earlier, joining } = await joinsAnew();
  await joining;
  await clock.advance(45_000);
  relinquish = async (epoch) => void relinquished.push(epoch);
  await clock.advance(30_000);
  expect(relinquished).toEqual([earlier]);
});

test("nothing is allocated under the new node lease before the old endpoints are detached", async () => {
  await nodeLease.joined(await welcome());
  await endpoints.attach(request);
  let release = () => {};
  gate.detach = () => new Promise((resolve) => (release = resolve));
  const { joining } = await joinsAnew();
  await clock.advance(0);
  expect(ipam.fenceStatus().kind).toBe("fenced");
  release();
  await joining;
  expect(ipam.fenceStatus().kind).toBe("open");
});

test("the address plan of another store invalidates all addresses, and epochs of the two stores are never compared", async () => {
  await nodeLease.joined(await welcome());
  await endpoints.attach(request);
  const first = await welcome("s2");
  await nodeLease.joined(first);
  expect(attachedAddresses()).toEqual([]);
  expect(nodeLease.current).toEqual({ storeId: "s2", epoch: first.epoch });
  await clock.advance(60_000);
  expect(relinquished).toEqual([]);
});

test("overlapping welcomes from two stores end in the later store with its own epoch", async () => {
  await nodeLease.joined(await welcome());
  const a = await welcome("s2");
  const b = { ...(await welcome("s3")), epoch: 977 };
  await Promise.all([nodeLease.joined(a), nodeLease.joined(b)]);
  expect(nodeLease.current).toEqual({ storeId: "s3", epoch: 977 });
  expect(
    await NodeLeaseHolder.open({ journal, clock, ipam, endpoints, relinquish, log: {} as never }).then(
      ({ current }) => current,
    ),
  ).toEqual({
    storeId: "s3",
    epoch: 977,
  });
});

test("a detach by name succeeds while the node lease ends", async () => {
  await nodeLease.joined(await welcome());
  await endpoints.attach({ ...request, addresses: [parseIp("10.9.0.77")] });
  const { joining } = await joinsAnew();
  await Promise.all([joining, endpoints.detach(request)]);
  expect([attachedAddresses(), endpoints.list()]).toEqual([[], []]);
});

test("the node states that its store is shared, also after a restart, and only for that store", async () => {
  await nodeLease.joined(await welcome());
  expect(nodeLease.stated?.isStoreShared).toBeUndefined();
  nodeLease.noteSharedStore("s1");
  await clock.advance(0);
  const log = {} as never;
  const restarted = await NodeLeaseHolder.open({ journal, clock, ipam, endpoints, relinquish, log });
  expect(restarted.stated?.isStoreShared).toBe(true);
  await nodeLease.joined(await welcome("s2"));
  expect(nodeLease.stated?.isStoreShared).toBeUndefined();
});
