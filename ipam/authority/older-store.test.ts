/** A join that shows the store to be old begins a recovery, and no other join does. */
import { expect, test, vi } from "vitest";
import { parseCidr, parseIp } from "../../base/addr/index.ts";
import { MemoryStore, putRecord } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import {
  type HeldClaim,
  ipamKeys,
  ipamLimits,
  type NodeLease,
  PoolAuthority,
  Recovery,
  runningRecovery,
} from "../index.ts";

const pool = parseCidr("10.9.0.0/24");
const ip = parseIp("10.9.0.200");
const recovering = { code: "IPAM_RECOVERING" };

async function fabric() {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const pools = new PoolAuthority(store, clock);
  await pools.createNetwork({ name: "web", pools: [{ cidr: pool, blockPrefix: 28 }] });
  const first = await pools.joinNode("n1");
  const join = (
    { node, epoch, renewal }: NodeLease,
    { held = [] as readonly HeldClaim[], isOfTenant = false, storeId = store.id } = {},
  ) =>
    pools.joinNode(node, epoch, storeId, {
      renewal,
      isOfTenant,
      unconfirmed: pools.unconfirmed(node, epoch, held),
    });
  /** Returns a function that restores the plan. The revision stays, as in a copy that has caught up. */
  const backUp = async () => {
    const { items } = await store.range("ipam/");
    return () => store.replace({ items, replaces: () => true });
  };
  const claim = (containerId: string) =>
    pools.claimStatic("n1", first.epoch, { network: "web", ip, owner: { containerId, ifname: "eth0" } });
  const witness = async () => (await runningRecovery(store))?.witness;
  /** Ends the recovery after the report of one node. */
  const recover = async (
    { renewal, ...nodeLease }: NodeLease,
    step: "finish" | "cancel" = "finish",
    gone: readonly string[] = [],
  ) => {
    const recovery = new Recovery(store, clock);
    const empty = { blocks: [], statics: [], networks: [], peers: [], hasLeft: false };
    const text = JSON.stringify({ ...nodeLease, ...empty, storeId: store.id });
    await recovery.restate(nodeLease.node, text, {}, { renewal });
    await (step === "finish" ? recovery.finish(gone, async () => undefined) : recovery.cancel(gone));
  };
  return { clock, store, pools, first, join, backUp, claim, recover, witness };
}

test("a node that knows a later renewal stops all servers from handing out addresses", async () => {
  const { clock, store, pools, first, join, backUp, witness } = await fabric();
  const other = await pools.joinNode("n2");
  const restore = await backUp();
  const renewed = await pools.renewNode("n1", first.epoch);
  await restore();
  await expect(join(renewed)).rejects.toMatchObject({
    ...recovering,
    message: expect.stringContaining("older copy"),
  });
  expect(await witness()).toBe("n1");
  const restarted = new PoolAuthority(store, clock);
  await expect(restarted.claimBlock("n2", other.epoch, { network: "web", pool })).rejects.toMatchObject(
    recovering,
  );
  await expect(restarted.joinNode("n3")).rejects.toMatchObject(recovering);
});

test("a node that states no renewal is a witness by a later claim of the same address", async () => {
  const { pools, first, join, backUp, claim } = await fabric();
  const earlier = await claim("old");
  const restore = await backUp();
  await pools.releaseStatic(earlier);
  const { serial } = await claim("new");
  await restore();
  const held = [{ network: "web", prefix: ip, serial }];
  await expect(join({ ...first, renewal: 0 }, { held })).rejects.toMatchObject(recovering);
});

test("a later epoch is evidence, and so is one that the store has not reached", async () => {
  for (const node of ["n1", "unknown"]) {
    const { first, join, witness } = await fabric();
    await expect(join({ ...first, node, epoch: first.epoch + 100 })).rejects.toMatchObject(recovering);
    expect(await witness()).toBe(node);
  }
});

test("a node whose own disk was restored or copied begins no recovery", async () => {
  const { pools, first, join, claim, witness } = await fabric();
  const earlier = await claim("old");
  const held = [{ network: "web", prefix: ip, serial: earlier.serial }];
  await pools.releaseStatic(earlier);
  await join(first, { held });
  await claim("new");
  await join(first, { held });
  await pools.joinNode("n1");
  await join(first, { held });
  await pools.forgetNode("n1", { force: true });
  await join(first, { held });
  expect(await witness()).toBeUndefined();
});

test.each([
  ["a tenant's machine", { isOfTenant: true }],
  ["a node of another fabric", { storeId: "other" }],
])("%s is refused alone, whatever numbers it states", async (_, how) => {
  const { store, first, join } = await fabric();
  const { revision } = await store.range("");
  const held = [{ network: "web", prefix: ip, serial: 1e9 }];
  for (const epoch of [first.epoch, 1e9])
    await expect(join({ ...first, epoch, renewal: 1e9 }, { ...how, held })).rejects.toMatchObject({
      code: "IPAM_RECOVERY_STATE",
    });
  expect((await store.range("")).revision).toBe(revision);
});

test.each(["finish", "cancel"] as const)(
  "a history that `%s` has replaced begins no second recovery",
  async (step) => {
    const { first, join, recover, witness } = await fabric();
    const ahead = { ...first, renewal: 50 };
    const gone = { ...first, node: "gone", epoch: 1e6 };
    // Neither the store nor a report names this node, for example because it was forgotten after the snapshot.
    const unknown = { ...gone, node: "unknown" };
    const held = [{ network: "web", prefix: ip, serial: 1e6 }];
    await expect(join(ahead)).rejects.toMatchObject(recovering);
    await recover(ahead, step, ["gone"]);
    // The first welcome is lost.
    for (const nodeLease of [ahead, ahead, gone, gone, unknown, unknown]) await join(nodeLease, { held });
    expect(await witness()).toBeUndefined();
  },
);

test("a second return begins a recovery, to the same snapshot and to a later one", async () => {
  const { pools, first, join, backUp, recover, witness } = await fabric();
  const restoreFirst = await backUp();
  let known = { ...first, renewal: 50 };
  await expect(join(known)).rejects.toMatchObject(recovering);
  await recover(known, "finish", ["gone"]);
  const restoreLater = await backUp();
  for (const restore of [restoreLater, restoreFirst]) {
    known = await join(known);
    await restore();
    await expect(join(known)).rejects.toMatchObject(recovering);
    await recover(known);
  }
  await restoreLater();
  const returned = await pools.joinNode("gone");
  await restoreLater();
  await expect(join({ ...returned, epoch: returned.epoch + 100 })).rejects.toMatchObject(recovering);
  expect(await witness()).toBe("gone");
});

test("a recovery replaces the history of every report, also if its witness comes from an earlier one", async () => {
  const { first, join, backUp, recover } = await fabric();
  const restore = await backUp();
  const early = { ...first, node: "early", epoch: 1e6 };
  await expect(join(early)).rejects.toMatchObject(recovering);
  await recover(first);
  const known = await join(first);
  await restore();
  await expect(join(early)).rejects.toMatchObject(recovering);
  await recover(known);
  await join(known);
});

test("a node that has not learnt its renewals since a recovery is no witness", async () => {
  const { first, join, recover } = await fabric();
  const saved = { ...first, renewal: 50 };
  await expect(join(saved)).rejects.toMatchObject(recovering);
  await recover({ ...first, renewal: 0 });
  await join({ ...first, renewal: 0 });
  await join(saved);
});

test("the offset with which a recovery begins is enough to replace the history", async () => {
  const { store, first, join } = await fabric();
  const saved = { ...first, renewal: 50 };
  await expect(join(saved)).rejects.toMatchObject(recovering);
  const offset = Math.max((await runningRecovery(store))?.offset ?? 0, first.epoch);
  const lease = putRecord(ipamKeys.node("n1"), { ...first, renewal: 2, madeIn: store.id });
  await store.txn({ success: [lease, putRecord(ipamKeys.recovery, { phase: "done", offset })] });
  await join(saved);
});

test("a hello with 20,000 claims causes only a few reads at a time", async () => {
  const { store, pools, first } = await fabric();
  const txn = store.txn.bind(store);
  const reads = { now: 0, most: 0 };
  vi.spyOn(store, "txn").mockImplementation((request) => {
    reads.most = Math.max(reads.most, ++reads.now);
    return txn(request).finally(() => reads.now--);
  });
  const held = Array.from({ length: 20_000 }, (_, serial) => ({ network: "web", prefix: ip, serial }));
  expect(await pools.unconfirmed("n1", first.epoch, held)).toHaveLength(held.length);
  expect(reads.most).toBe(ipamLimits.claimReadsAtOnceMax);
});

test("a recovery continues an expired lease only if the catalog knows no later one", async () => {
  const { clock, store, first } = await fabric();
  const recovery = new Recovery(store, clock);
  await recovery.begin();
  const empty = { blocks: [], statics: [], networks: [], peers: [], used: [] };
  const text = JSON.stringify({ ...first, ...empty, storeId: store.id, hasLeft: true });
  for (const later of [0, 1]) {
    await recovery.restate("n1", text, {}, { catalogEpoch: first.epoch + later });
    expect((await recovery.status()).rebuilt?.plan.nodeLeases).toHaveLength(1 - later);
  }
});

test("a claim in a network that the store lacks is evidence only if it is newer than the store", async () => {
  const { store, first, join, witness } = await fabric();
  const { revision } = await store.range("ipam/");
  await join(first, { held: [{ network: "removed", prefix: ip, serial: revision }] });
  expect(await witness()).toBeUndefined();
  const held = [{ network: "later", prefix: ip, serial: revision + 9 }];
  await expect(join(first, { held })).rejects.toMatchObject(recovering);
});
