/** Tests a node's BGP announcements, and its status without BIRD. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { parseCidr, parseIp } from "../../../base/addr/index.ts";
import { defineBgpPeer } from "../../../bgp/index.ts";
import { readFabricView } from "../../../daemon/agent/dataplane/fabric-view.ts";
import { MemoryKernel } from "../../../test/fakes/kernel/memory-kernel.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { testDirectory } from "../../../test/fixtures/directory.ts";
import { type BgpSituation, NodeBgp } from "./node-bgp.ts";

let runDir: string;
let bgp: NodeBgp;
beforeEach(() => {
  runDir = testDirectory();
  const log = { info: vi.fn(), warn: vi.fn() };
  bgp = new NodeBgp({
    kernel: new MemoryKernel(),
    clock: new ManualClock(),
    runDir,
    log,
    program: "bird-is-missing",
  });
});
afterEach(async () => {
  await bgp.close();
});

const network = (name: string, change: object) => ({ name, pools: [], backend: "auto", ...change });
const block = (name: string, cidr: string, node: string, serial: number) => ({
  network: name,
  cidr,
  node,
  serial,
});

function situation(change: Partial<BgpSituation> = {}, peers = [{ name: "tor1", address: "10.1.0.1" }]) {
  const items = new Map<string, unknown>([
    ["ipam/networks/shop", network("shop", { advertise: true })],
    ["ipam/networks/fast", network("fast", { backend: "bgp" })],
    ["ipam/networks/inner", network("inner", {})],
    ["ipam/blocks/shop/1", block("shop", "10.20.1.0/24", "a", 1)],
    ["ipam/blocks/shop/2", block("shop", "10.20.2.0/24", "b", 2)],
    ["ipam/blocks/fast/1", block("fast", "10.30.1.0/24", "a", 3)],
    ["ipam/blocks/inner/1", block("inner", "10.40.1.0/24", "a", 4)],
    ["ipam/statics/shop/10.20.2.9", { network: "shop", ip: "10.20.2.9", node: "a", serial: 5 }],
    ...peers.map((spec) => [`bgp/peers/${spec.name}`, defineBgpPeer(spec)] as const),
  ]);
  const self = { name: "a", zone: "", underlay: [parseIp("10.1.0.2")] };
  return { view: readFabricView(items), items, self, isMember: true, ...change };
}

test("a node announces its blocks and borrowed addresses of advertised networks, with a lower metric for newer claims", () => {
  const metric = (serial: number) => 2 ** 32 - 1 - serial;
  expect(bgp.follow(situation())).toEqual([
    { cidr: parseCidr("10.20.1.0/24"), metric: metric(1) },
    { cidr: parseCidr("10.30.1.0/24"), metric: metric(3) },
    { cidr: parseCidr("10.20.2.9/32"), metric: metric(5) },
  ]);
});

test("a node that has lost its lease withdraws everything", () => {
  bgp.follow(situation());
  expect(bgp.follow(situation({ isMember: false }))).toEqual([]);
});

test("a node in maintenance withdraws each prefix whose last container has gone", () => {
  const announced = (...remaining: readonly string[]) =>
    bgp.follow({ ...first, remaining: remaining.map(parseIp) }).map(({ cidr }) => cidr);
  const first = situation();
  expect(announced("10.20.1.7", "10.20.2.9")).toEqual(["10.20.1.0/24", "10.20.2.9/32"]);
  expect(announced("10.20.1.7")).toEqual(["10.20.1.0/24"]);
  expect(announced()).toEqual([]);
  expect(bgp.follow(first)).toHaveLength(3);
});

test("a node without a peer announces nothing and needs no BIRD", async () => {
  expect(bgp.follow(situation({}, []))).toEqual([]);
  expect(await bgp.components()).toEqual([]);
});

test("without BIRD, the status names the missing package and shows the sessions as down", async () => {
  bgp.follow(situation());
  const [component] = await bgp.components();
  expect(component?.state).toBe("degraded");
  expect(component?.summary).toContain("apt install bird2");
  expect(component?.details).toMatchObject({ sessions: [{ peer: "tor1", state: "Idle" }] });
});
