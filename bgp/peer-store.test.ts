import { expect, test } from "vitest";
import { MemoryStore } from "../store/index.ts";
import { ManualClock } from "../test/fakes/manual-clock.ts";
import { PeerStore } from "./peer-store.ts";

const tor = { name: "tor1", address: "10.1.0.1", as: 65_000 };

function openStore(): PeerStore {
  return new PeerStore(new MemoryStore({ clock: new ManualClock() }));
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
