/** A restore into the running fabric gives no entry to another owner than it had in the backup. */
import { buffer } from "node:stream/consumers";
import { describe, expect, test } from "vitest";
import { packSnapshot, unpackSnapshot } from "../../../api/index.ts";
import { fullBackup } from "../../../daemon/index.ts";
import type { Registry } from "../../../registry/index.ts";
import { policy } from "../../../test/fixtures/declared-fabric.ts";
import { tenantFabric } from "../../../test/fixtures/tenant-fabric.ts";

const tenants = "/v1/heddle/tenants";
const samePool = { network: { pools: [{ cidr: "10.60.0.0/16" }] } };

async function backedUp(format: "consul" | "lines" | "complete") {
  const fabric = await tenantFabric();
  const { ask, handle, root, physics, store, registry } = fabric;
  const headers = { "x-consul-token": root };
  const register = (Node: string, Service: string, Address: string) =>
    ask(root, "PUT", "/v1/catalog/register", {
      Node,
      Address: "192.0.2.9",
      Service: { Service, Address },
      Check: { CheckID: `${Service}-up`, Name: "up", ServiceID: Service },
    });
  for (const key of ["physics/pw", "genomics/pw", "billing/pw"])
    await ask(root, "PUT", `/v1/kv/${key}`, "saved");
  await register("outside", "physics-db", "10.60.0.9");
  await ask(root, "PUT", "/v1/heddle/history-rules/physics/", {});
  await ask(physics, "POST", "/v1/query", { Name: "physics-near", Service: { Service: "physics-db" } });
  await ask(root, "POST", "/v1/heddle/policies", [policy("db", {}, { namespace: "physics" })]);
  const save = async () => {
    if (format !== "complete")
      return (
        await handle({ method: "GET", target: `/v1/snapshot?format=${format}`, headers, body: Buffer.of() })
      ).body as AsyncIterable<Uint8Array>;
    const { revision, records } = await fullBackup(store, registry as Registry);
    return packSnapshot({ datacenter: "dc1", revision, at: "", content: "whole" }, records);
  };
  const file = await buffer(await save());
  await ask(root, "DELETE", `${tenants}/physics`);
  await ask(root, "DELETE", "/v1/kv/?recurse");
  const send = (target: string) => handle({ method: "PUT", target, headers, body: file });
  const restore = async (target: string) => {
    const { status, body } = await send(target);
    expect(status, String(body)).toBe(200);
    return JSON.parse(String(body) || "{}");
  };
  const ofPhysics = () => [
    ...registry.kvKeys("physics/"),
    ...[...registry.serviceNames().keys()].filter((name) => name.startsWith("physics-")),
    ...registry.checksOfNode("outside").map(({ id }) => id),
    ...registry.queries().map(({ name }) => name),
    ...registry.history.rules().map(({ prefix }) => prefix),
    ...registry.networkPolicies().map(({ metadata }) => metadata.name),
  ];
  return { ...fabric, file, send, restore, register, ofPhysics };
}

describe.each([
  ["chosen entries of a snapshot", "consul", "/v1/heddle/restore?all&prune"],
  ["chosen entries of a complete backup", "complete", "/v1/heddle/restore?all&prune"],
  ["a whole snapshot", "consul", "/v1/snapshot?dc=dc1"],
] as const)("a restore of %s", (_, format, target) => {
  test("leaves out a removed tenant, names it, and restores the rest", async () => {
    const { add, restore, value, ofPhysics } = await backedUp(format);
    await add("chem", samePool);
    expect((await restore(target)).leftOut).toEqual([
      { tenant: "physics", entries: 6, reason: expect.stringContaining("--adopt") },
    ]);
    expect([ofPhysics(), value("genomics/pw"), value("billing/pw")]).toEqual([[], "saved", "saved"]);
  });

  test("neither gives a successor anything, nor takes anything from it", async () => {
    const { add, ask, root, restore, register, registry, value, ofPhysics } = await backedUp(format);
    await add("physics", samePool);
    for (const key of ["pw", "new"]) await ask(root, "PUT", `/v1/kv/physics/${key}`, "later");
    await register("later", "physics-web", "10.60.0.7");
    await restore(target);
    expect([ofPhysics(), value("physics/pw")]).toEqual([
      ["physics/new", "physics/pw", "physics-web"],
      "later",
    ]);
    expect(registry.service("physics-web")).toHaveLength(1);
  });

  test("does not give the operator's former keys to a later tenant", async () => {
    const { add, restore, value } = await backedUp(format);
    await add("billing");
    expect((await restore(target)).leftOut).toMatchObject([{ tenant: "billing" }, { tenant: "physics" }]);
    expect(value("billing/pw")).toBeUndefined();
  });

  test("gives everything to the successor with adopt", async () => {
    const { add, restore, ofPhysics } = await backedUp(format);
    await add("physics", samePool);
    expect((await restore(`${target}&adopt`)).leftOut).toBeUndefined();
    expect(ofPhysics()).toHaveLength(6);
  });
});

test("a snapshot without tenants is restored by name, apart from a service in another tenant's pool", async () => {
  const { add, restore, ofPhysics } = await backedUp("lines");
  await add("chem", samePool);
  expect((await restore("/v1/heddle/restore?all")).counts.skip).toBe(3);
  expect(ofPhysics()).toEqual(["physics/pw", "physics-near", "physics/"]);
});

test.each(["/v1/heddle/restore?all", "/v1/snapshot?dc=dc1"])(
  "a snapshot without tenants gives a later tenant its entries only with adopt, at %s",
  async (target) => {
    const { add, restore, value, ofPhysics } = await backedUp("lines");
    const savedByMs = Date.now();
    await expect.poll(Date.now).toBeGreaterThan(savedByMs);
    await add("physics", samePool);
    expect((await restore(target)).leftOut).toMatchObject([{ tenant: "physics", entries: 6 }]);
    expect([ofPhysics(), value("genomics/pw")]).toEqual([[], "saved"]);
    await restore(`${target}&adopt`);
    expect(ofPhysics()).toHaveLength(6);
  },
);

test("a replacement of all user data is refused if it would put a service into another tenant's pool", async () => {
  const { add, send, ofPhysics } = await backedUp("consul");
  await add("chem", samePool);
  expect(String((await send("/v1/snapshot?adopt")).body)).toMatch(
    /1 service .*--user-data --prune.*Nothing was changed/,
  );
  expect(ofPhysics()).toEqual([]);
});

test("a key of a removed tenant that is chosen by name is refused with the fix", async () => {
  const { send } = await backedUp("consul");
  expect(String((await send("/v1/heddle/restore?key=physics/pw")).body)).toMatch(
    /--adopt.*Nothing was changed/,
  );
});

test("a snapshot records its tenants beside its records, and Consul's route warns of those left out", async () => {
  const { file, send } = await backedUp("consul");
  const { head, records } = await unpackSnapshot(ReadableStream.from([file]));
  expect(head.tenants).toContainEqual({
    name: "physics",
    createdAtMs: expect.any(Number),
    networks: ["physics"],
  });
  expect(records.filter(({ key }) => key.startsWith("acl/"))).toEqual([]);
  expect((await send("/v1/snapshot")).headers["X-Heddle-Warning"]).toContain("tenant physics");
});
