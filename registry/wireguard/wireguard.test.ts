/** WireGuard keys and relays in the catalog, with two servers on one store. */
import { describe, expect, onTestFinished, test } from "vitest";
import { parseIp, parseMac } from "../../base/addr/index.ts";
import { systemClock as clock } from "../../base/clock/index.ts";
import { levelItem, levels, MemoryStore, putRecord } from "../../store/index.ts";
import { encodeNode } from "../codec.ts";
import { nodeKey, serverKey } from "../keys.ts";
import type { NodeRecord } from "../model.ts";
import { Registry } from "../registry.ts";
import { RegistryWriter } from "../registry-writer.ts";
import { refusedWireguardKey } from "./key-claims.ts";

const keyOf = (seed: string) => Buffer.alloc(32, seed).toString("base64");

function node(name: string, keySeed = name, isRelay = false): NodeRecord {
  const address = parseIp("192.0.2.1");
  const wireguard = { publicKey: keyOf(keySeed), port: 51_872, isRelay };
  const vtepMac = parseMac("02:00:00:00:00:01");
  const fabric = { zone: "", underlay: [address], vtepMac, vxlanPort: 4789, epoch: 1, wireguard };
  return { name, id: name, address, datacenter: "dc1", meta: {}, taggedAddresses: {}, fabric };
}

/** `earlier`: records that a server of an earlier release wrote. */
async function start(...earlier: readonly NodeRecord[]) {
  const store = new MemoryStore({ clock });
  const ending = new AbortController();
  onTestFinished(() => ending.abort());
  for (const record of earlier)
    await store.txn({ success: [{ op: "put", key: nodeKey(record.name), value: encodeNode(record) }] });
  const open = async () => {
    const registry = await Registry.open({ store, clock, datacenter: "dc1", signal: ending.signal });
    return { registry, writer: new RegistryWriter({ store, registry, clock }) };
  };
  const { registry, writer: first } = await open();
  const { writer: second } = await open();
  const relays = async () => {
    await registry.barrier();
    return registry.nodes().flatMap(({ name, fabric }) => (fabric?.wireguard?.isRelay ? [name] : []));
  };
  return { store, first, second, relays };
}

describe("a WireGuard key", () => {
  test("is refused while another node has it", async () => {
    const { first, second } = await start();
    await first.upsertNode(node("a"));
    const error = await second.upsertNode(node("b", "a")).catch((cause: unknown) => cause);
    expect(error).toMatchObject({
      message: expect.stringContaining('node "b": node "a" has the same WireGuard key'),
    });
    expect(refusedWireguardKey(error)).toBe(keyOf("a"));
  });

  test("goes to one of two nodes that claim it at two servers at once", async () => {
    const { first, second } = await start();
    const results = await Promise.allSettled([
      first.upsertNode(node("a", "k")),
      second.upsertNode(node("b", "k")),
    ]);
    expect(results.map(({ status }) => status).sort()).toEqual(["fulfilled", "rejected"]);
  });

  test("is free after a rotation and after the node's removal, and leaves no entry", async () => {
    const { store, first, second } = await start();
    await first.upsertNode(node("a", "1"));
    await first.upsertNode(node("a", "2"));
    await second.upsertNode(node("b", "1"));
    await first.removeNode("a");
    await second.upsertNode(node("b", "2"));
    await second.removeNode("b");
    expect((await store.range("")).items).toEqual([]);
  });

  test("is protected if an earlier release stored it, and stays with both nodes if that stored it twice", async () => {
    const { first } = await start(node("a", "k"), node("b", "k"));
    await first.upsertNode({ ...node("b", "k"), meta: { rack: "1" } });
    await expect(first.upsertNode(node("c", "k"))).rejects.toThrow("has the same WireGuard key");
  });
});

describe("the list of relays", () => {
  const relay = (name: string) => node(name, name, true);

  test("applies to nodes that joined before, and to those that join later", async () => {
    const { first, second, relays } = await start(relay("a"), relay("b"), node("c"));
    expect(await relays()).toEqual(["a", "b"]);
    await first.setRelayList(["A", "c", "e"]);
    for (const name of ["b", "d", "e"]) await second.upsertNode(relay(name));
    expect(await relays()).toEqual(["a", "e"]);
    await second.setRelayList([]);
    expect(await relays()).toEqual([]);
    await first.setRelayList(undefined);
    expect(await relays()).toEqual(["a", "b", "d", "e"]);
  });

  test("admits only servers and current relays after the upgrade, until the operator decides", async () => {
    const { store, first, second, relays } = await start(relay("earlier"));
    const server = putRecord(serverKey("1"), { id: "1", name: "s1" });
    await store.txn({ success: [{ op: "put", ...levelItem(levels.own) }, server] });
    for (const name of ["earlier", "s1", "worker"]) await second.upsertNode(relay(name));
    expect(await relays()).toEqual(["earlier", "s1"]);
    await first.setRelayList(undefined);
    expect(await relays()).toEqual(["earlier", "s1", "worker"]);
  });

  test("applies to a node that joins while it is written", async () => {
    const { first, second, relays } = await start();
    await Promise.all([second.upsertNode(relay("a")), first.setRelayList([])]);
    expect(await relays()).toEqual([]);
  });
});

test("an ephemeral node is no relay, even if the list names it", async () => {
  const { first, relays } = await start();
  const spot = node("spot", "spot", true);
  await first.upsertNode(node("edge", "edge", true));
  await first.upsertNode({
    ...spot,
    fabric: { ...(spot.fabric ?? expect.unreachable()), isEphemeral: true },
  });
  expect(await relays()).toEqual(["edge"]);
  await first.setRelayList(["edge", "spot"]);
  expect(await relays()).toEqual(["edge"]);
});
