/** A tenant is more than its name: nothing of it reaches a successor, or anybody else after its record is gone. */
import { expect, test } from "vitest";
import { tenantsPrefix } from "../../../base/tenancy/index.ts";
import { failoversPrefix } from "../../../control/index.ts";
import { anonymousTokenId } from "../../../registry/index.ts";
import { putRecord } from "../../../store/index.ts";
import { tenantFabric } from "../../../test/fixtures/tenant-fabric.ts";

const tenants = "/v1/heddle/tenants";

async function fabricWithData() {
  const fabric = await tenantFabric();
  const { ask, root, physics, registry, handle } = fabric;
  const Rules =
    'key_prefix "" { policy = "read" } service_prefix "" { policy = "read" } node_prefix "" { policy = "read" }';
  const { ID } = await ask(root, "PUT", "/v1/acl/policy", { Name: "read-all", Rules });
  await ask(root, "PUT", `/v1/acl/token/${anonymousTokenId}`, { Policies: [{ ID }] });
  const since = registry.index;
  await ask(physics, "PUT", "/v1/kv/physics/password", "first");
  const Service = { Service: "physics-first", Address: "10.60.0.5" };
  await ask(root, "PUT", "/v1/catalog/register", { Node: "n1", SkipNodeUpdate: true, Service });
  /** Returns the events since the tenant's first write, up to one that names `last`. */
  const replay = async (token: string, what: string, last: string) => {
    const target = `/v1/heddle/watch/${what}?since=${since}`;
    const { body } = await handle({
      method: "GET",
      target,
      headers: { "x-consul-token": token },
      body: Buffer.of(),
    });
    let text = "";
    for await (const part of body as AsyncIterable<Uint8Array>) {
      text += Buffer.from(part);
      if (text.includes(last)) break;
    }
    return text;
  };
  const register = (name: string, Address: string) =>
    ask(root, "PUT", "/v1/catalog/register", {
      Node: "n1",
      SkipNodeUpdate: true,
      Service: { Service: name, Address },
    });
  const loseRecord = async () => {
    const { revision } = await fabric.store.txn({
      success: [{ op: "delete", key: `${tenantsPrefix}physics` }],
    });
    await registry.applied(revision);
  };
  return { ...fabric, replay, register, loseRecord };
}

test("an event stream shows a successor nothing of its predecessor", async () => {
  const { ask, add, root, physics, replay, register } = await fabricWithData();
  expect(await replay(physics, "kv/", "physics/password")).toContain(btoa("first"));
  await ask(root, "DELETE", `${tenants}/physics`);
  const successor = await add("physics", { network: { pools: [{ cidr: "10.60.0.0/16" }] } });
  await ask(successor, "PUT", "/v1/kv/physics/last", "second");
  await register("physics-last", "10.60.0.6");
  expect(await replay(successor, "kv/", "physics/last")).not.toContain("password");
  expect(await replay(successor, "services", "physics-last")).not.toContain("physics-first");
  expect(await replay(root, "kv/", "physics/last")).toContain("password");
});

test("the entries of the removed tenants do not become the operator's in an event stream", async () => {
  const { ask, root, replay, register } = await fabricWithData();
  for (const name of ["physics", "genomics"]) await ask(root, "DELETE", `${tenants}/${name}`);
  await ask(root, "PUT", "/v1/kv/last", "1");
  await register("last", "192.0.2.5");
  expect(await replay("", "kv/", "last")).not.toContain("password");
  expect(await replay("", "services", "last")).not.toContain("physics");
});

test("a removal forgets the failover policies of the tenant's services", async () => {
  const { ask, root, store } = await fabricWithData();
  const keys = ["genomics-db", "physics-db"].map((name) => failoversPrefix + name);
  await store.txn({ success: keys.map((key) => putRecord(key, { policy: "dc2", goneAtMs: Date.now() })) });
  await ask(root, "DELETE", `${tenants}/physics`);
  expect((await store.range(failoversPrefix)).items.map(({ key }) => key)).toEqual([keys[0]]);
});

test("a tenant whose record is lost stays hidden, and its name is taken", async () => {
  const { ask, call, root, physics, loseRecord } = await fabricWithData();
  await loseRecord();
  expect(await ask("", "GET", "/v1/catalog/services")).not.toHaveProperty("physics-first");
  for (const token of ["", physics])
    expect((await call(token, "GET", "/v1/kv/physics/password")).status).toBe(403);
  const network = { name: "physics-open", pools: [{ cidr: "10.70.0.0/16" }] };
  expect((await call(root, "POST", "/v1/heddle/networks", network)).text).toContain(
    "belongs to tenant physics",
  );
});

test("the adoption of a lost tenant revokes the tokens from before, which may be a predecessor's", async () => {
  const { ask, call, add, root, physics, loseRecord } = await fabricWithData();
  await loseRecord();
  expect((await call(root, "POST", tenants, { name: "physics" })).text).toContain("1 key (physics/password)");
  const adopted = await add("physics", { adopt: true });
  expect(await ask(adopted, "GET", tenants)).toMatchObject([
    { tokens: 1, networks: [{ pools: ["10.60.0.0/16"] }] },
  ]);
  expect((await call(physics, "GET", "/v1/kv/physics/password")).text).toContain("ACL not found");
});

test("a lost tenant can be removed", async () => {
  const { ask, root, registry, loseRecord } = await fabricWithData();
  await loseRecord();
  await ask(root, "DELETE", `${tenants}/physics`);
  await registry.barrier();
  expect([[...registry.tenancy.tenants.keys()], registry.kvKeys("physics/")]).toEqual([["genomics"], []]);
});
