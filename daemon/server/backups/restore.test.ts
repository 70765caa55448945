import { readFileSync } from "node:fs";
import { buffer } from "node:stream/consumers";
import { describe, expect, test, vi } from "vitest";
import { packSnapshot } from "../../../api/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { networkPoliciesPrefix } from "../../../registry/index.ts";
import { nodeRecord } from "../../../test/fixtures/api.ts";
import { backedUpFabric, printer } from "../../../test/fixtures/backed-up-fabric.ts";
import { policy, rootToken } from "../../../test/fixtures/declared-fabric.ts";
import { format2 } from "../../../test/fixtures/format-2.ts";

type Fabric = Awaited<ReturnType<typeof backedUpFabric>>;

async function openSession(fabric: Fabric): Promise<string> {
  return (await fabric.call("PUT", "/v1/session/create", { Node: "printer", NodeChecks: [] })).ID;
}

/** Expects an error whose message has the text, and that the store is as before. */
async function expectRefusal(
  fabric: Fabric,
  code: string,
  text: string,
  ...request: Parameters<Fabric["tryRestore"]>
) {
  const before = await fabric.revisions();
  expect((await fabric.tryRestore(...request)).json).toMatchObject({
    code,
    message: expect.stringContaining(text),
  });
  expect(await fabric.revisions()).toEqual(before);
}

describe("a restore of chosen data", () => {
  test("brings back a deleted key with its flags, and leaves the other keys", async () => {
    const fabric = await backedUpFabric();
    await fabric.call("DELETE", "/v1/kv/shop/color");
    await fabric.call("PUT", "/v1/kv/shop/size", "4");
    expect(await fabric.restore("key=shop/color")).toEqual(["create key shop/color"]);
    expect([fabric.value("shop/color"), fabric.value("shop/size")]).toEqual(["blue", "4"]);
    expect(fabric.registry.kv("shop/color")?.flags).toBe(7n);
    const history = fabric.registry.history.versions("shop/color");
    expect(history.map(({ action }) => action)).toEqual(["put", "delete", "put"]);
  });

  test("deletes newer keys of a prefix only with prune, and never one with a TTL", async () => {
    const fabric = await backedUpFabric();
    for (const key of ["shop/size", "shop/new", "elsewhere"]) await fabric.call("PUT", `/v1/kv/${key}`, "4");
    await fabric.writer.kvPut("shop/lease", Buffer.from("1"), { ttlMs: 60_000 });
    expect(await fabric.restore("prefix=shop/")).toEqual([
      "change key shop/size",
      "keep key shop/lease",
      "keep key shop/new",
    ]);
    expect(await fabric.restore("prefix=shop/&prune")).toEqual([
      "delete key shop/new",
      "keep key shop/lease",
    ]);
    expect(fabric.registry.kvKeys("")).toEqual([
      "elsewhere",
      "other",
      "shop/color",
      "shop/lease",
      "shop/size",
    ]);
  });

  test("returns the same steps in a dry run, which writes nothing", async () => {
    const fabric = await backedUpFabric();
    await fabric.call("DELETE", "/v1/kv/shop/?recurse");
    await fabric.call("POST", "/v1/heddle/policies", [policy("db", { ingress: [{}] }), policy("new")]);
    const before = await fabric.revisions();
    const planned = await fabric.restore("all&prune&dry-run");
    expect(await fabric.revisions()).toEqual(before);
    expect(planned).toHaveLength(4);
    expect(await fabric.restore("all&prune")).toEqual(planned);
  });

  test("brings back every kind of user data, and writes nothing else", async () => {
    const fabric = await backedUpFabric();
    const queryId = fabric.registry.queryNamed("near")?.id;
    await fabric.call("DELETE", "/v1/kv/?recurse");
    await fabric.call("DELETE", "/v1/heddle/history-rules/shop/");
    await fabric.call("DELETE", "/v1/heddle/policies/shop/db");
    await fabric.call("DELETE", `/v1/query/${queryId}`);
    await fabric.call("PUT", "/v1/catalog/deregister", { Node: "printer" });
    await fabric.call("POST", "/v1/heddle/networks", { name: "later", pools: [{ cidr: "10.41.0.0/16" }] });
    await fabric.call("PUT", "/v1/heddle/networks/shop", { labels: { stage: "dev" } });
    const before = await fabric.revisions();
    expect(await fabric.restore("all&prune")).toEqual([
      "create policy shop/db",
      "create history rule shop/",
      "create query near",
      "create node printer",
      "create service printer/print",
      "create check printer/paper",
      "create key other",
      "create key shop/color",
      "create key shop/size",
    ]);
    const after = await fabric.revisions();
    expect(after).toMatchObject(before);
    const userData = /^(kv|kv-history.*|network-policies|quer.*|catalog\/\w+)\//;
    expect(Object.keys(after).filter((key) => !(key in before) && !userData.test(key))).toEqual([]);
    expect(fabric.registry.queryNamed("near")?.id).toBe(queryId);
    expect(await fabric.restore("all&prune")).toEqual([]);
    expect(await fabric.revisions()).toEqual(after);
  });

  test("changes and prunes queries and external nodes, and keeps the current result of a check", async () => {
    const fabric = await backedUpFabric();
    await fabric.call("DELETE", `/v1/query/${fabric.registry.queryNamed("near")?.id}`);
    for (const Name of ["Near", "far"])
      await fabric.call("POST", "/v1/query", { Name, Service: { Service: "x" } });
    const Check = { ...printer.Check, Status: "critical", Notes: "edited" };
    await fabric.call("PUT", "/v1/catalog/register", { ...printer, Address: "192.0.2.10", Check });
    await fabric.call("PUT", "/v1/catalog/register", { ...printer, Node: "copier" });
    await fabric.writer.upsertNode(nodeRecord("n1"));
    expect(await fabric.restore("all&prune")).toEqual([
      "change query near",
      "change node printer",
      "change check printer/paper",
      "delete check copier/paper",
      "delete service copier/print",
      "delete node copier",
      "delete query far",
    ]);
    expect(fabric.registry.queries()).toMatchObject([{ name: "near", service: "print" }]);
    expect(fabric.registry.node("printer")).toMatchObject({ address: "192.0.2.9" });
    expect(
      fabric.registry
        .nodes()
        .map(({ name }) => name)
        .toSorted(),
    ).toEqual(["n1", "printer"]);
    expect(fabric.registry.checkOfNode("printer", "paper")).toMatchObject({ status: "critical", notes: "" });
  });

  test("writes and deletes all chosen policies in one revision", async () => {
    const fabric = await backedUpFabric();
    await fabric.call("DELETE", "/v1/heddle/policies/shop/db");
    const other = policy("db", {}, { namespace: "default" });
    await fabric.call("POST", "/v1/heddle/policies", [policy("web"), policy("renamed"), other]);
    const from = fabric.registry.index + 1;
    await fabric.restore("policy=shop/*&prune");
    const changes = fabric.store.watch(networkPoliciesPrefix, from, AbortSignal.timeout(5000));
    for await (const { events } of changes) {
      expect(events.map(({ kind }) => kind).toSorted()).toEqual(["delete", "put", "put"]);
      break;
    }
    expect(fabric.policyNames()).toEqual(["db", "db", "web"]);
  });

  test("keeps a policy in audit mode", async () => {
    const fabric = await backedUpFabric();
    const annotations = { "heddle.io/mode": "audit" };
    await fabric.call("POST", "/v1/heddle/policies", [policy("db", {}, { annotations })]);
    const backup = await fabric.save();
    expect(await fabric.restore("policy=shop/db")).toEqual(["change policy shop/db"]);
    expect(await fabric.restore("policy=shop/db", backup)).toEqual(["change policy shop/db"]);
    expect(fabric.registry.networkPolicies()[0]?.metadata.annotations).toEqual(annotations);
  });

  test("reads the backups of an earlier release", async () => {
    const fabric = await backedUpFabric();
    expect(
      await fabric.restore("key=shop/colour&policy=shop/closed", readFileSync(format2.wholeSnapshot)),
    ).toEqual(["create policy shop/closed", "create key shop/colour"]);
    expect(await fabric.restore("key=shop/colour", readFileSync(format2.userSnapshot))).toEqual([]);
  });

  test("says how far it got when the store fails, and a repetition writes the rest", async () => {
    const fabric = await backedUpFabric();
    for (let n = 0; n < 60; n++) await fabric.call("PUT", `/v1/kv/shop/many/${n}`, "1");
    const backup = await fabric.save();
    await fabric.call("DELETE", "/v1/kv/shop/many/?recurse");
    const txn = fabric.writer.txn.bind(fabric.writer);
    vi.spyOn(fabric.writer, "txn")
      .mockImplementationOnce(txn)
      .mockRejectedValueOnce(new FabricError("STORE_UNAVAILABLE", "no quorum"));
    expect((await fabric.tryRestore("prefix=shop/", backup)).json.message).toContain(
      "25 of 60 changes; repeat it",
    );
    expect(await fabric.restore("prefix=shop/", backup)).toHaveLength(35);
  });
});

describe("an entry with another owner", () => {
  test("is skipped if a session locks it, refused by name, and restored after the session", async () => {
    const fabric = await backedUpFabric();
    const session = await openSession(fabric);
    await fabric.call("PUT", `/v1/kv/shop/color?acquire=${session}`, "leader");
    expect(await fabric.restore("all&prune")).toEqual(["skip key shop/color"]);
    await expectRefusal(fabric, "REGISTRY_SNAPSHOT_BLOCKED", "a session holds it", "key=shop/color");
    await fabric.call("PUT", `/v1/session/destroy/${session}`);
    expect(await fabric.restore("key=shop/color")).toEqual(["change key shop/color"]);
    expect(fabric.registry.kv("shop/color")?.lockIndex).toBe(1);
  });

  test("is skipped if it is locked between the plan and the write", async () => {
    const fabric = await backedUpFabric();
    const session = await openSession(fabric);
    await fabric.call("DELETE", "/v1/kv/shop/?recurse");
    const txn = fabric.writer.txn.bind(fabric.writer);
    vi.spyOn(fabric.writer, "txn").mockImplementationOnce(async (operations) => {
      await fabric.call("PUT", `/v1/kv/shop/color?acquire=${session}`, "leader");
      return txn(operations);
    });
    expect(await fabric.restore("prefix=shop/")).toEqual(["create key shop/size", "skip key shop/color"]);
    expect([fabric.value("shop/color"), fabric.registry.kv("shop/color")?.session]).toEqual([
      "leader",
      session,
    ]);
  });

  test("is not pruned if that would end a session", async () => {
    const fabric = await backedUpFabric();
    await fabric.call("PUT", "/v1/catalog/register", { Node: "copier", Address: "192.0.2.8" });
    await fabric.call("PUT", "/v1/session/create", { Node: "copier", NodeChecks: [] });
    expect(await fabric.restore("all&prune")).toEqual(["skip node copier"]);
  });

  test("is skipped while a set declares it, because the servers would undo the restore", async () => {
    const fabric = await backedUpFabric();
    const set = { set: "app", keys: { "shop/color": "red" }, policies: [policy("db", { ingress: [{}] })] };
    await fabric.apply({ ...set, services: [{ name: "db", address: "192.0.2.5" }] }, { adopt: true });
    expect(await fabric.restore("all&prune")).toEqual([
      "skip policy shop/db",
      "skip key shop/color",
      "skip node external",
      "skip service external/db",
      "skip set app",
    ]);
    await expectRefusal(fabric, "REGISTRY_SNAPSHOT_BLOCKED", "`heddle set rm app --keep`", "policy=shop/db");
    const withSet = await fabric.save();
    await fabric.sets.release("app");
    expect(await fabric.restore("policy=shop/db")).toEqual(["change policy shop/db"]);
    expect(await fabric.restore("all", withSet)).toEqual(["change policy shop/db", "skip set app"]);
  });

  test("is skipped if a node of the fabric has taken its name", async () => {
    const fabric = await backedUpFabric();
    await fabric.call("PUT", "/v1/catalog/deregister", { Node: "printer" });
    await fabric.writer.upsertNode(nodeRecord("printer"));
    expect(await fabric.restore("all")).toEqual([
      "skip node printer",
      "skip service printer/print",
      "skip check printer/paper",
    ]);
  });
});

describe("a restore is refused before it writes anything", () => {
  test.each([
    ["key=other&key=missing", "no such key"],
    ["key=other&key=shop/", "use --prefix"],
    ["key=other&prefix=none/&prune", "no key that begins with it"],
    ["key=other&policy=db", "no such policy"],
    ["key=other&policy=default/*&prune", "no such policy"],
  ])("if a part of %s matches nothing", async (query, text) => {
    const fabric = await backedUpFabric();
    await fabric.call("DELETE", "/v1/kv/other");
    await expectRefusal(fabric, "REGISTRY_SNAPSHOT_NO_MATCH", text, query);
  });

  test("without a selection, or with a damaged file or record", async () => {
    const fabric = await backedUpFabric();
    await expectRefusal(fabric, "API_BAD_REQUEST", "nothing is chosen", "prune");
    await expectRefusal(
      fabric,
      "API_SNAPSHOT_DAMAGED",
      "another snapshot",
      "all",
      fabric.backup.subarray(0, -9),
    );
    const records = [{ key: `${networkPoliciesPrefix}shop/db`, value: Buffer.from("{}") }];
    const unreadable = await buffer(packSnapshot({ datacenter: "dc1", revision: 1, at: "" }, records));
    await expectRefusal(fabric, "REGISTRY_SNAPSHOT_INVALID", "cannot read", "all&prune", unreadable);
  });

  test("if a value is larger than this fabric allows", async () => {
    const source = await backedUpFabric();
    await source.call("PUT", "/v1/kv/z", "x".repeat(2000));
    const fabric = await backedUpFabric({ limits: { registry: { kvValueBytesMax: 1024 } } });
    await fabric.call("DELETE", "/v1/heddle/policies/shop/db");
    await expectRefusal(fabric, "REGISTRY_VALUE_TOO_LARGE", "raise", "all", await source.save());
  });

  test("if the network of a named policy is gone, until it is created again", async () => {
    const fabric = await backedUpFabric();
    for (const name of ["db", "web"]) await fabric.call("DELETE", `/v1/heddle/policies/shop/${name}`);
    await fabric.call("DELETE", "/v1/heddle/networks/shop");
    await expectRefusal(fabric, "REGISTRY_SNAPSHOT_BLOCKED", "network shop does not exist", "policy=shop/db");
    await fabric.call("POST", "/v1/heddle/networks", { name: "shop", pools: [{ cidr: "10.40.0.0/16" }] });
    expect(await fabric.restore("policy=shop/db")).toEqual(["create policy shop/db"]);
  });

  test("if the token may not write all that is chosen", async () => {
    const fabric = await backedUpFabric({ acl: "deny", aclInitialToken: rootToken });
    const Rules = 'key_prefix "shop/" { policy = "write" }\nkey "shop/size" { policy = "read" }';
    const { ID } = await fabric.call("PUT", "/v1/acl/policy", { Name: "shop", Rules });
    const { SecretID } = await fabric.call("PUT", "/v1/acl/token", { Policies: [{ ID }] });
    await fabric.call("DELETE", "/v1/kv/?recurse");
    for (const [more, right] of [
      ["key=other", "key:write"],
      ["prefix=shop/&dry-run", "key:write"],
      ["policy=shop/db", "operator:write"],
      ["all", "acl:write"],
    ] as const)
      await expectRefusal(
        fabric,
        "REGISTRY_PERMISSION_DENIED",
        right,
        `key=shop/color&${more}`,
        fabric.backup,
        SecretID,
      );
    expect((await fabric.tryRestore("key=shop/color", fabric.backup, SecretID)).status).toBe(200);
    expect(fabric.registry.kvKeys("")).toEqual(["shop/color"]);
  });
});
