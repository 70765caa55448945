import { expect, test } from "vitest";
import { trustLimits } from "../../control/index.ts";
import { gatheringMark } from "../../ipam/index.ts";
import { leaseMs, openEphemeralFabric } from "../../test/fixtures/ephemeral-fabric.ts";
import { gated } from "../../test/fixtures/gated-store.ts";
import { removeLeavingNode } from "./addresses/node-departure.ts";

const code = (expected: string) => ({ code: expected });
const dismissal = (why: string) => ({ code: "CONTROL_RETURN_REFUSED", details: { dismissal: why } });
const perNetwork = (key: string) => key.startsWith("ipam/vacated/");

test("a vanished ephemeral node is forgotten when its lease ends, and an ordinary one stays", async () => {
  const { join, connect, issuer, registry, keys, pass, startSweep } = await openEphemeralFabric();
  const failures = startSweep();
  const before = await keys();
  await (await connect(await join("spot"))).vanish();
  await pass(leaseMs - 10_000);
  expect(registry.node("spot")?.fabric).toMatchObject({ isEphemeral: true, wireguard: { isRelay: false } });
  await pass(30_000);
  expect((await keys()).filter((key) => !perNetwork(key))).toEqual(before);

  await (await connect(await join("db", (await issuer.createToken({})).text))).vanish();
  await pass(2 * leaseMs);
  expect(registry.node("db")).toBeDefined();
  expect(failures).toEqual([]);
});

test("a node that got a certificate and never connected is forgotten too", async () => {
  const { join, keys, pass, startSweep } = await openEphemeralFabric();
  startSweep();
  const before = await keys();
  await join("spot");
  await pass(trustLimits.unconnectedMaxMs - 10_000);
  expect(await keys("trust/ephemeral-nodes/")).toHaveLength(1);
  await pass(30_000);
  expect(await keys()).toEqual(before);
});

test("a node that a late join has put back into the catalog is forgotten again", async () => {
  const { join, connect, registry, pass, startSweep } = await openEphemeralFabric();
  startSweep();
  const machine = await join("spot");
  await pass(trustLimits.unconnectedMaxMs + 20_000);
  await (await connect(machine)).vanish();
  await pass(10_000);
  expect(registry.nodes()).toEqual([]);
});

test("during a recovery, no node is forgotten or replaced", async () => {
  const { join, connect, store, clock, pools, registry, pass, startSweep } = await openEphemeralFabric();
  await (await connect(await join("spot"))).vanish();
  await pools.forgetNode("spot", { force: true });
  await store.txn({ success: [{ op: "put", ...gatheringMark(clock.wallMs()) }] });
  startSweep();
  await pass(20_000);
  await expect(join("spot")).rejects.toMatchObject(code("CONTROL_NODE_NAME_TAKEN"));
  expect(registry.node("spot")).toBeDefined();
});

test("a new machine takes the name of a node that is down, and inherits no lock, service or address", async () => {
  const { join, connect, writer, registry, pools, keys, pass, clock } = await openEphemeralFabric();
  const first = await join("spot");
  await expect(join("spot")).rejects.toMatchObject(code("CONTROL_NODE_NAME_TAKEN"));
  const old = await connect(first);
  const spec = { node: "spot", name: "", behavior: "release", lockDelayMs: 0, ttl: "", ttlMs: 0 } as const;
  const session = await writer.createSession({ ...spec, nodeChecks: [], serviceChecks: [] });
  await writer.kvPut("lock", new Uint8Array(), { acquire: session });
  await expect(join("spot")).rejects.toMatchObject(code("CONTROL_NODE_NAME_TAKEN"));
  await old.vanish();
  await clock.advance(1000);

  const second = await join("spot");
  expect(second.earlier.generation).not.toBe(first.earlier.generation);
  expect([registry.sessions(), await keys("catalog/"), await keys("wireguard-keys/")]).toEqual([[], [], []]);
  expect(registry.kv("lock")).toMatchObject({ lockIndex: 1 });
  expect(registry.kv("lock")?.session).toBeUndefined();
  await expect(pools.renewNode("spot", old.epoch)).rejects.toMatchObject(code("IPAM_STALE_EPOCH"));
  const next = await connect(second);
  expect(next.block.cidr).not.toBe(old.block.cidr);
  await next.vanish();
  await expect(join("spot", first.token, first)).rejects.toMatchObject(dismissal("replaced"));
  await pass(leaseMs - 10_000);
  expect(await keys("ipam/blocks/")).toHaveLength(2);
});

test("a node that leaves frees its own blocks and its name, but not the blocks of the node that it replaced", async () => {
  const { join, connect, store, registry, backend, pools, keys, pass, startSweep } =
    await openEphemeralFabric();
  const old = await connect(await join("spot"));
  await old.vanish();
  const { epoch } = await connect(await join("spot"));
  await removeLeavingNode({ store, registry, fabric: backend, pools }, "spot", epoch);
  expect((await pools.nodeLeases()).map((lease) => lease.epoch)).toEqual([old.epoch]);
  expect(await keys("ipam/blocks/")).toHaveLength(1);
  startSweep();
  await pass(10_000);
  expect((await keys("trust/")).filter((key) => key.includes("spot"))).toEqual([]);
});

test("an ordinary node that leaves does not free the blocks of the ephemeral node whose name it took", async () => {
  const { join, connect, store, registry, backend, pools, issuer } = await openEphemeralFabric();
  const old = await connect(await join("spot"));
  await old.vanish();
  const { epoch } = await connect(await join("spot", (await issuer.createToken({})).text));
  await removeLeavingNode({ store, registry, fabric: backend, pools }, "spot", epoch);
  expect((await pools.nodeLeases()).map((lease) => lease.epoch)).toEqual([old.epoch]);
  expect(registry.node("spot")).toBeUndefined();
});

test("a replacement that fails at any write is completed by the next attempt or the sweep", async () => {
  for (let failing = 1, hasFailed = true; hasFailed; failing++) {
    const { join, connect, store, issuerOn, keys, pass, startSweep, template } = await openEphemeralFabric();
    const before = await keys();
    await (await connect(await join("spot"))).vanish();
    let writes = 0;
    const crashing = gated(store, {
      async beforeTxn({ success }) {
        if (success.some(({ op }) => op !== "get") && ++writes >= failing) throw new Error("killed");
      },
    });
    hasFailed = await join("spot", template, undefined, issuerOn(crashing)).then(
      () => false,
      () => true,
    );
    if (hasFailed && failing % 2 === 0) await join("spot");
    startSweep();
    await pass(trustLimits.unconnectedMaxMs + 20_000);
    expect(
      (await keys()).filter((key) => !perNetwork(key)),
      `write ${failing}`,
    ).toEqual(before);
    expect(hasFailed || failing > 4).toBe(true);
  }
});

test("a server that stalls during a removal does not touch the next machine", async () => {
  const { join, connect, store, issuerOn, registry, pools, template } = await openEphemeralFabric();
  await (await connect(await join("spot"))).vanish();
  const stalled = Promise.withResolvers<void>();
  const resumed = Promise.withResolvers<void>();
  const slow = gated(store, {
    async beforeTxn({ success }) {
      if (!success.some(({ op }) => op === "deletePrefix")) return;
      stalled.resolve();
      await resumed.promise;
    },
  });
  const late = join("spot", template, undefined, issuerOn(slow));
  await stalled.promise;
  const { epoch } = await connect(await join("spot"));
  resumed.resolve();
  await expect(late).rejects.toMatchObject(code("CONTROL_NODE_NAME_TAKEN"));
  await pools.confirmNodeLease("spot", epoch);
  expect(registry.node("spot")?.fabric?.epoch).toBe(epoch);
});

test("a forgotten machine joins again; a revoked one stays out until its token ends", async () => {
  const { join, connect, issuer, keys, pass, startSweep, template } = await openEphemeralFabric();
  startSweep();
  const kept = await join("kept");
  const revoked = await join("revoked");
  for (const machine of [kept, revoked]) await (await connect(machine)).vanish();
  await issuer.revoke("revoked");
  await expect(join("revoked", template, revoked)).rejects.toMatchObject(dismissal("revoked"));
  await pass(leaseMs + 20_000);
  expect(await keys("trust/nodes/")).toEqual([]);
  await expect(join("revoked", template, revoked)).rejects.toMatchObject(dismissal("revoked"));
  await join("kept", template, kept);

  const { text, record } = await issuer.createToken({ ephemeral: true });
  await join("revoked", text, revoked);
  await issuer.revoke("revoked");
  await issuer.tokens.remove(record.id);
  expect(await keys("trust/revoked-machines/")).toHaveLength(1);
  await issuer.tokens.revokeAll();
  expect(await keys("trust/revoked-machines/")).toEqual([]);
});

test("the record of a revoked machine is deleted with its expired token", async () => {
  const { join, issuer, keys, pass } = await openEphemeralFabric();
  const { text } = await issuer.createToken({ ephemeral: true, ttlMs: 60_000 });
  await join("revoked", text);
  await issuer.revoke("revoked");
  await pass(60_000);
  for (const hasLasted of [false, true]) {
    await issuer.tokens.dropEnded({ hasLasted: () => hasLasted });
    expect(await keys("trust/revoked-machines/")).toHaveLength(hasLasted ? 0 : 1);
  }
});

test("an ephemeral token gets no name of an ordinary node or a relay, and each fix of the refusal works", async () => {
  const { join, connect, issuer, writer, backend, pass, keys, startSweep } = await openEphemeralFabric();
  const { text: plain } = await issuer.createToken({ uses: 2 });
  await (await connect(await join("db", plain))).vanish();
  await join("unconnected", plain);
  await writer.setRelayList(["edge"]);
  for (const node of ["db", "unconnected", "edge"]) {
    await expect(join(node)).rejects.toMatchObject({
      code: "CONTROL_TOKEN_REFUSED",
      fix: `choose another name with --node, or take this one with a token from \`heddle token create --node ${node}\``,
    });
    await join(`${node}-2`);
    await join(node, (await issuer.createToken({ node })).text);
  }

  // The name of a forgotten node is free, and its revocation outlasts the ephemeral node.
  await issuer.revoke("unconnected");
  await backend.forgetNode("unconnected", { force: false });
  await join("unconnected");
  startSweep();
  await pass(trustLimits.unconnectedMaxMs + 20_000);
  expect(await keys("trust/nodes/")).toEqual(["trust/nodes/unconnected"]);
  expect((await join("unconnected", (await issuer.createToken({})).text)).earlier.generation).toBe(1);
});

test("the last token of a node decides whether it is ephemeral", async () => {
  const { join, connect, issuer, pools, keys } = await openEphemeralFabric();
  const first = await join("spot");
  const { epoch } = await connect(first);
  const second = await join("spot", (await issuer.createToken({ ephemeral: true })).text, first);
  expect(second.earlier.generation).toBe(first.earlier.generation);
  const ordinary = await join("spot", (await issuer.createToken({})).text, second);
  expect([ordinary.earlier.generation, await keys("trust/ephemeral-nodes/")]).toEqual([0, []]);
  await pools.confirmNodeLease("spot", epoch);
});
