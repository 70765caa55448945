/** The records of peers, and their pins in the address plan. */
import { expect, test } from "vitest";
import { parseCidr, parseIp } from "../../../base/addr/index.ts";
import { PoolAuthority, pinOf } from "../../../ipam/index.ts";
import { newKeyPair } from "../../../overlay/index.ts";
import { wireguardPeerKeys } from "../../../registry/index.ts";
import { MemoryStore } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { peerLimits } from "../limits.ts";
import { PeerRecords } from "./peer-records.ts";

const pool = parseCidr("10.9.0.0/26");

async function open() {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const pools = new PoolAuthority(store, clock);
  const network = await pools.createNetwork({ name: "shop", pools: [{ cidr: pool, blockPrefix: 26 }] });
  const peer = (name: string, last: number, publicKey = newKeyPair().publicKey) => ({
    spec: { name, network: "shop", via: "h1", publicKey },
    id: `peer-${last}`,
    pins: [pinOf(network, parseIp(`10.9.0.${last}`))],
    issued: { endpoint: "vpn:1", allowed: [] },
  });
  return { store, pools, records: new PeerRecords(store), peer };
}

test("the peers of a gateway share its key, and the last one leaves no record", async () => {
  const { store, records, peer } = await open();
  const keys = async () => (await store.range("")).items.map(({ key }) => key);
  const before = await keys();
  const stored = [1, 2, 3].map((number) => peer(`p${number}`, number));
  const [gatewayKey, second] = await Promise.all([
    records.create(stored.slice(0, 2)),
    records.create(stored.slice(2)),
  ]);
  expect(second).toBe(gatewayKey);
  expect(await records.list()).toEqual(stored.map((each) => ({ ...each, gatewayKey })));
  const [marker] = (await store.range(wireguardPeerKeys.gateways)).items;
  expect(Object.keys(JSON.parse(Buffer.from(marker?.value ?? []).toString()))).toEqual(["node", "publicKey"]);
  await Promise.all(stored.map((each) => records.remove(each)));
  expect(await keys()).toEqual(before);
});

test("of two concurrent peers with one name or one key, one is refused", async () => {
  const { records, peer } = await open();
  const { publicKey } = newKeyPair();
  const elsewhere = peer("a", 2);
  const all = [
    peer("a", 1),
    { ...elsewhere, spec: { ...elsewhere.spec, via: "h2" } },
    peer("b", 3, publicKey),
    peer("c", 4, publicKey),
  ];
  const results = await Promise.allSettled(all.map((each) => records.create([each])));
  expect(results.flatMap((each) => (each.status === "rejected" ? each.reason.code : []))).toEqual([
    "PEER_EXISTS",
    "PEER_EXISTS",
  ]);
});

test("a full gateway names its limit", async () => {
  const { store, records, peer } = await open();
  const value = Buffer.from(
    JSON.stringify({ ...newKeyPair(), node: "h1", peerCount: peerLimits.gatewayPeersMax }),
  );
  await store.txn({
    success: [{ op: "put", key: wireguardPeerKeys.servedBy("h1") + wireguardPeerKeys.ownItem, value }],
  });
  await expect(records.create([peer("late", 1)])).rejects.toThrow(
    "gateway h1 has the maximum of 2,000 peers",
  );
});

test("a peer keeps its address while another node has its block, and through two leases of its gateway", async () => {
  const { pools, records, peer } = await open();
  const laptop = peer("laptop", 5);
  await records.create([laptop]);
  const request = (containerId: string) => ({
    network: "shop",
    ip: parseIp("10.9.0.5"),
    owner: { containerId, ifname: "node" },
  });
  const other = await pools.joinNode("h2");
  expect((await pools.claimBlock("h2", other.epoch, { network: "shop", pool })).reserved).toContain(
    "10.9.0.5",
  );
  await expect(pools.claimStatic("h2", other.epoch, request("c1"))).rejects.toThrow(
    "fixed address of a peer",
  );
  for (let lease = 0; lease < 2; lease++) {
    const { epoch } = await pools.joinNode("h1");
    expect(await pools.claimStatic("h1", epoch, request(laptop.id))).toMatchObject({ node: "h1", epoch });
  }
  await expect(pools.claimStatic("h2", other.epoch, request(laptop.id))).rejects.toThrow(
    'of node "h1" holds it',
  );
});
