import { expect, test } from "vitest";
import { MemoryStore } from "../store/index.ts";
import { ManualClock } from "../test/fakes/manual-clock.ts";
import { bgpPeersPrefix } from "./peer.ts";
import { BgpPeerStore } from "./peer-store.ts";

const tor = { name: "tor1", address: "10.1.0.1", as: 65_000 };

function openStore(): BgpPeerStore {
  return new BgpPeerStore(new MemoryStore({ clock: new ManualClock() }));
}

test("a peer is listed until it is removed", async () => {
  const peers = openStore();
  const added = await peers.add(tor);
  expect(await peers.list()).toEqual([added]);
  await peers.remove("tor1");
  expect(await peers.list()).toEqual([]);
  await expect(peers.remove("tor1")).rejects.toMatchObject({ code: "BGP_PEER_NOT_FOUND" });
});

test("a name, and an address on one node, belong to one peer", async () => {
  const peers = openStore();
  await peers.add({ ...tor, zones: ["rack1"] });
  await expect(peers.add({ ...tor, address: "10.1.0.9" })).rejects.toThrow("the name is already in use");
  await expect(peers.add({ ...tor, name: "tor2" })).rejects.toThrow('10.1.0.1 is already peer "tor1"');
  await peers.add({ ...tor, name: "tor2", zones: ["rack2"] });
});

test("an update changes only the given settings, and never removes the peer meanwhile", async () => {
  const store = new MemoryStore({ clock: new ManualClock() });
  const peers = new BgpPeerStore(store);
  const created = async () =>
    (await store.range(bgpPeersPrefix)).items.map(({ createRevision }) => createRevision);
  await peers.add({ ...tor, nodes: ["h1"], password: "secret", bfd: true });
  const before = await created();
  expect(await peers.update("tor1", { nodes: ["h1", "h2"], holdTimeSeconds: 30 })).toMatchObject({
    ...tor,
    nodes: ["h1", "h2"],
    password: "secret",
    bfd: true,
    holdTimeSeconds: 30,
  });
  await peers.update("tor1", { nodes: [], password: null, bfd: false, holdTimeSeconds: 9 });
  expect(await peers.list()).toEqual([{ ...tor, localAs: 64_512 }]);
  expect(await created()).toEqual(before);
});

test("an update is refused for an unknown peer, an invalid hold time, and the address of another peer", async () => {
  const peers = openStore();
  await peers.add(tor);
  await peers.add({ ...tor, name: "tor2", address: "10.1.0.2" });
  await expect(peers.update("tor3", { bfd: true })).rejects.toMatchObject({ code: "BGP_PEER_NOT_FOUND" });
  for (const holdTimeSeconds of [0, 2, 3.5, 65_536])
    await expect(peers.update("tor1", { holdTimeSeconds })).rejects.toThrow("whole seconds from 3 to 65535");
  await expect(peers.update("tor2", { address: tor.address })).rejects.toThrow('already peer "tor1"');
});

test("two servers that update one peer at once lose neither change", async () => {
  const store = new MemoryStore({ clock: new ManualClock() });
  const one = new BgpPeerStore(store);
  const other = new BgpPeerStore(store);
  await one.add(tor);
  await Promise.all([one.update("tor1", { bfd: true }), other.update("tor1", { ttlSecurity: true })]);
  expect(await one.list()).toMatchObject([{ bfd: true, ttlSecurity: true }]);
});

test("the peers of a declaration can exchange their nodes", async () => {
  const peers = openStore();
  for (const [first, second] of [
    ["h1", "h2"],
    ["h2", "h1"],
  ] as const) {
    await peers.put({ ...tor, nodes: [first] });
    await peers.put({ ...tor, name: "tor2", nodes: [second] });
  }
  expect((await peers.list()).map(({ nodes }) => nodes)).toEqual([["h2"], ["h1"]]);
});
