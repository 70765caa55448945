import { expect, onTestFinished, test, vi } from "vitest";
import { parseIp, parseMac } from "../../base/addr/index.ts";
import { fabricViewSource } from "../../control/server/views/fabric-view-source.ts";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { nodeKey } from "../keys.ts";
import { defaultZone } from "../model.ts";
import { Registry } from "../registry.ts";
import { RegistryWriter } from "../registry-writer.ts";
import { Displacement } from "./displacement.ts";

async function fabric() {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const registry = await Registry.open({ store, clock, datacenter: "dc1" });
  const writer = new RegistryWriter({ store, registry, clock });
  const { id: lease } = await store.grantLease(3_600_000);
  const onFailure = (error: unknown) => expect.unreachable(String(error));
  const worker = new Displacement({ store, registry, clock, onDisplaced: vi.fn(), onFailure });
  onTestFinished(() => registry.close());
  onTestFinished(() => worker.close());
  const join = async (name: string, text: string, zone = defaultZone) => {
    const address = parseIp(text);
    const fabric = {
      zone,
      underlay: [address],
      vtepMac: parseMac("02:00:00:00:00:01"),
      vxlanPort: 4789,
      epoch: 1,
    };
    await writer.upsertNode({
      name,
      id: "",
      address,
      datacenter: "dc1",
      meta: {},
      taggedAddresses: {},
      fabric,
    });
    await writer.setLive(name, lease);
  };
  const displaced = async () => {
    for (let pass = 0; pass < 3; pass++) {
      await clock.advance(1000);
      await new Promise(setImmediate);
    }
    return registry.nodes().flatMap(({ name, fabric }) => (fabric?.isDisplaced ? name : []));
  };
  return { clock, store, registry, join, displaced, vanish: writer.clearLive.bind(writer) };
}

test("a node that is down loses its address to a living node, until it returns", async () => {
  const { registry, join, vanish, displaced } = await fabric();
  await join("old", "10.0.0.2");
  await join("new", "10.0.0.2");
  await join("other", "10.0.0.3");
  expect(await displaced()).toEqual([]);
  await vanish("old");
  await vanish("other");
  expect(await displaced()).toEqual(["old"]);
  expect(registry.atAddress(parseIp("10.0.0.2")).nodes.map(({ name }) => name)).toEqual(["new"]);
  await join("old", "10.0.0.4");
  expect(await displaced()).toEqual([]);
});

test("of the machines that have had one address, only the last keeps it", async () => {
  const { join, vanish, displaced } = await fabric();
  for (const name of ["c", "a", "b"]) {
    await join(name, "10.0.0.2");
    await displaced();
    await vanish(name);
  }
  expect(await displaced()).toEqual(["a", "c"]);
});

test("agents see a displaced node as outside of the fabric", async () => {
  const { store, clock, join, vanish, displaced } = await fabric();
  await join("old", "10.0.0.2");
  await vanish("old");
  await join("new", "10.0.0.2");
  await displaced();
  const load = vi.fn();
  (await fabricViewSource(store, clock).open("", { load, change: vi.fn() })).close();
  const record = (name: string) => JSON.parse(load.mock.calls[0]?.[1].get(nodeKey(name)));
  expect(record("old")).toEqual({ ...record("new"), name: "old", fabric: undefined });
  expect(record("new").fabric.underlay).toEqual(["10.0.0.2"]);
});

test.each([
  ["a public address", "203.0.113.2", ["a", "b"], false, true],
  ["a private address in one zone", "10.0.0.2", ["a", "a"], false, true],
  ["a private address in two zones", "10.0.0.2", ["a", "b"], true, false],
  ["a private address that both had at once", "10.0.0.2", [], false, false],
  ["a private address that was free", "10.0.0.2", [], true, true],
])("between sites, %s", async (_, address, [oldZone, newZone], vanishesFirst, isDisplaced) => {
  const { join, vanish, displaced } = await fabric();
  await join("public", "203.0.113.1");
  await join("old", address, oldZone);
  if (vanishesFirst) await vanish("old");
  await join("new", address, newZone);
  await vanish("old");
  expect(await displaced()).toEqual(isDisplaced ? ["old"] : []);
});
