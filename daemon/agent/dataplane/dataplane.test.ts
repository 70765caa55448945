import { expect, test, vi } from "vitest";
import { parseCidr, parseIp, parseMac, parseVni } from "../../../base/addr/index.ts";
import type { ViewHandle } from "../../../control/index.ts";
import { applyAll } from "../../../kernel/index.ts";
import { hostInterfaceName } from "../../../overlay/index.ts";
import { MemoryStore } from "../../../store/index.ts";
import { MemoryKernel } from "../../../test/fakes/kernel/memory-kernel.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { Teardown } from "../../process/teardown.ts";
import { Dataplane } from "./dataplane.ts";

const reclaimAfterMs = 24 * 3600_000;
const peer = { underlay: ["192.0.2.2"], vtepMac: "02:00:00:00:00:02", vxlanPort: 4789, zone: "a", epoch: 1 };
const fabric: ViewHandle = {
  view: "fabric",
  ready: true,
  items: new Map<string, unknown>([
    ["ipam/blocks/web/10.9.0.0_26", { node: "n2", network: "web", cidr: "10.9.0.0/26" }],
    ["catalog/nodes/n2", { name: "n2", fabric: peer }],
  ]),
  revision: 1,
  ageMs: () => 0,
  confirmed: true,
  whenReady: async () => undefined,
  whenConfirmed: async () => undefined,
  onChange: () => () => undefined,
  close: () => undefined,
  forget: () => undefined,
};

const nodeLease = { epoch: 1, reclaimAfterMs };
const welcome = {
  server: "s",
  version: "t",
  datacenter: "dc1",
  storeId: "s1",
  revision: 1,
  takenOver: false,
  capabilities: [],
};

async function start(kernel = new MemoryKernel(), journal = new MemoryStore()) {
  const clock = new ManualClock();
  const teardown = new Teardown();
  const dataplane = await Dataplane.open(
    {
      kernel,
      journal,
      clock,
      self: {
        name: "n1",
        underlay: [parseIp("192.0.2.1")],
        vtepMac: parseMac("02:00:00:00:00:01"),
        vni: parseVni(7272),
        vxlanPort: 4789,
        zone: "a",
      },
      source: { network: () => undefined } as never,
      fabric,
      relinquish: async () => undefined,
      hooks: [],
      registrations: { check: () => undefined, onChange: () => () => undefined },
      log: { warn: () => undefined } as never,
    },
    teardown,
  );
  dataplane.start(teardown);
  return { dataplane, clock, teardown };
}

test("a node whose node lease expired leaves the fabric, and returns as soon as a server renews it", async () => {
  const { dataplane, clock, teardown } = await start();
  const desired = vi.spyOn(dataplane.reconciler, "setDesired");
  const peers = () => desired.mock.lastCall?.[0].remotes.map(({ name }) => name);
  await dataplane.joined({ ...welcome, ...nodeLease, sentAtMs: 0 });
  expect(peers()).toEqual(["n2"]);
  await clock.advance(23 * 3600_000 + 5000);
  expect(peers()).toEqual([]);
  await dataplane.renewed({ ...nodeLease, sentAtMs: clock.monotonicMs() });
  expect(peers()).toEqual(["n2"]);
  await teardown.run();
});

test("a node warns after half of its lease without a server, until a server renews it", async () => {
  const { dataplane, clock, teardown } = await start();
  const problems = () => dataplane.components().find(({ name }) => name === "ipam")?.problems ?? [];
  await dataplane.joined({ ...welcome, ...nodeLease, sentAtMs: 0 });
  const before = problems();
  await clock.advance(12 * 3600_000);
  expect(problems()).toMatchObject([{ code: "lease-ending", summary: expect.stringContaining("in 11 h") }]);
  await dataplane.renewed({ ...nodeLease, sentAtMs: clock.monotonicMs() });
  expect([before, problems()]).toEqual([[], []]);
  await teardown.run();
});

test.each([
  ["names its container if the journal is new", { hasJoined: false, isRouted: true }, ["0123456789ab/eth0"]],
  ["was detached if it has no route", { hasJoined: false, isRouted: false }, undefined],
  ["was to be deleted if the journal is older", { hasJoined: true, isRouted: true }, undefined],
])("a link that the journal does not know %s", async (_, { hasJoined, isRouted }, endpoints) => {
  const kernel = new MemoryKernel();
  const journal = new MemoryStore();
  if (hasJoined) {
    const earlier = await start(kernel, journal);
    await earlier.dataplane.joined({ ...welcome, ...nodeLease, sentAtMs: 0 });
    await earlier.teardown.run();
  }
  const ref = { containerId: "0123456789abcdef", ifname: "eth0" };
  const name = hostInterfaceName(ref.containerId, ref.ifname);
  const alias = `heddle:${ref.containerId}/eth0`;
  const route = {
    type: "unicast",
    table: 254,
    to: parseCidr("10.9.1.1/32"),
    link: name,
    protocol: 72,
  } as const;
  await applyAll(kernel, [
    { op: "link.create", link: { kind: "veth", name, alias, peer: { name: "peer0" } } },
    { op: "link.change", link: name, change: { up: true } },
    ...(isRouted ? [{ op: "route.put", route } as const] : []),
  ]);
  const { dataplane, teardown } = await start(kernel, journal);
  await dataplane.joined({ ...welcome, ...nodeLease, sentAtMs: 0 });
  await dataplane.settle();
  const row = () => dataplane.components().find((each) => each.name === "containers");
  expect(await kernel.link(name)).toBeUndefined();
  expect(row()?.details?.["endpoints"]).toEqual(endpoints);
  await dataplane.endpoints.detach(ref);
  expect(row()).toBeUndefined();
  await teardown.run();
});
