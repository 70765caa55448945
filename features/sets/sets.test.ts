import { buffer } from "node:stream/consumers";
import { describe, expect, test, vi } from "vitest";
import { FabricError } from "../../base/errors/index.ts";
import type { KubernetesPolicy } from "../../policy/index.ts";
import { allRights } from "../../registry/index.ts";
import { nodeRecord } from "../../test/fixtures/api.ts";
import {
  declaredFabric,
  policy,
  request,
  rootToken,
  secret,
  shop,
} from "../../test/fixtures/declared-fabric.ts";
import type { SetPlan } from "./shapes.ts";

const bytes = (text: string) => Buffer.from(text);
const stepsOf = ({ steps }: SetPlan) => steps.map(({ action, kind, name }) => `${action} ${kind} ${name}`);
const [network] = shop.networks;
const changed = {
  ...shop,
  networks: [{ name: "shop", pools: [{ cidr: "10.39.0.0/16" }, ...(network?.pools ?? [])] }],
  policies: [policy("web")],
  bgpPeers: [{ name: "spine", address: "192.0.2.1" }],
  keys: { "shop/color": "green", "shop/size": 3 },
  services: [{ name: "db", address: "192.0.2.5" }],
  queries: [{ name: "near-db", service: { service: "db" } }],
  exports: [],
};

describe("apply()", () => {
  test("creates, changes and removes every kind of member, and leaves nothing", async () => {
    const fabric = await declaredFabric();
    const before = await fabric.storedKeys();
    expect((await fabric.apply(shop)).steps).toHaveLength(9);
    expect(fabric.value("shop/password")).toBe(secret);
    expect(fabric.registry.kv("shop/logo")?.value).toEqual(new Uint8Array([255, 0]));
    expect(await fabric.bgp.list()).toMatchObject([{ name: "tor", password: secret }]);
    expect(fabric.registry.service("db")).toMatchObject([{ service: { port: 5432 } }]);
    expect(fabric.registry.queryNamed("near-db")).toMatchObject({ dnsTtlMs: 90_000, failoverNearestN: 2 });
    expect(fabric.links.exports()).toEqual([{ service: "db", instances: 1 }]);
    expect(stepsOf(await fabric.apply(changed))).toEqual([
      "change network shop",
      "create policy shop/web",
      "create BGP peer spine",
      "change key shop/color",
      "create key shop/size",
      "change service external/db",
      "change query near-db",
      "remove policy shop/db",
      "remove BGP peer tor",
      "remove key shop/password",
      "remove key shop/logo",
      "remove export db",
    ]);
    expect((await fabric.plan(changed)).steps).toEqual([]);
    await fabric.apply({ set: "shop" });
    expect(await fabric.storedKeys()).toEqual(before);
  });

  test("writes nothing the second time, and neither does a plan", async () => {
    const fabric = await declaredFabric();
    const { index } = fabric.registry;
    await fabric.plan(shop);
    expect((await fabric.store.range("sets/")).revision).toBe(index);
    await fabric.apply(shop);
    const { revision } = await fabric.store.range("sets/");
    expect(await fabric.apply(shop)).toMatchObject({ steps: [], unchanged: 9 });
    expect((await fabric.store.range("sets/")).revision).toBe(revision);
  });

  test("keeps the mode and the names of a policy, and sees a change of its mode", async () => {
    const fabric = await declaredFabric();
    const spec = { egress: [{ to: [{ domainNames: ["API.example.org."] }], ports: [{ port: "https" }] }] };
    const annotations = { "heddle.io/mode": "audit", "heddle.io/dns": "allowed-names", other: "ignored" };
    const audited = { ...shop, policies: [policy("out", spec, { annotations })] };
    await fabric.apply(audited);
    expect((await fabric.plan(audited)).steps).toEqual([]);
    expect((await fabric.plan({ ...shop, policies: [policy("out", spec)] })).steps).toMatchObject([
      { action: "change", before: { annotations: { "heddle.io/mode": "audit" } } },
    ]);
  });

  test("replaces a network whose settings cannot change, and renames one that keeps its pools", async () => {
    const fabric = await declaredFabric();
    await fabric.apply({ set: "a", networks: [network] });
    expect(stepsOf(await fabric.apply({ set: "a", networks: [{ ...network, mtu: 1400 }] }))).toEqual([
      "replace network shop",
    ]);
    await fabric.apply({ set: "a", networks: [{ ...network, name: "store" }] });
    expect((await fabric.fabric.networks()).map(({ name }) => name)).toEqual(["default", "store"]);
  });

  test("makes a network separate, keeps it in Docker, and takes that back, without replacing it", async () => {
    const fabric = await declaredFabric();
    await fabric.apply({ set: "a", networks: [network] });
    for (const separate of [true, false]) {
      const declared = { set: "a", networks: [{ ...network, separate, docker: separate }] };
      expect(stepsOf(await fabric.apply(declared))).toEqual(["change network shop"]);
      const stored = (await fabric.fabric.networks()).at(-1);
      expect([stored?.separate, stored?.docker]).toEqual([separate, separate || undefined]);
      expect((await fabric.plan(declared)).steps).toEqual([]);
    }
  });

  test("removes nothing for another file with the same name, unless it replaces the set", async () => {
    const fabric = await declaredFabric();
    await fabric.apply(shop);
    const other = { set: "shop", networks: [{ name: "lab", pools: ["10.77.0.0/16"] }], exports: ["db"] };
    expect((await fabric.plan(other)).steps.at(-1)?.refusal?.code).toBe("SET_FOREIGN");
    await expect(fabric.apply(other, { adopt: true })).rejects.toThrow(/none of its networks.*--replace/);
    expect((await fabric.plan(shop)).steps).toEqual([]);
    expect(stepsOf(await fabric.apply(other, { replace: true }))).toContain("remove policy shop/db");
  });

  const closing = (namespace: string, name: string, app = "db") =>
    policy(name, { podSelector: { matchLabels: { app } } }, { namespace });
  test.each([
    [
      "a policy of another network",
      { policies: [closing("a", "p")] },
      { policies: [closing("b", "p")] },
      false,
    ],
    ["a rewritten policy", { policies: [closing("a", "p")] }, { policies: [closing("a", "q", "web")] }, true],
    [
      "one network less",
      { policies: [closing("a", "p"), closing("b", "p")] },
      { policies: [closing("b", "p")] },
      true,
    ],
    [
      "a renamed default policy",
      { policies: [closing("default", "p")] },
      { policies: [closing("default", "q")] },
      true,
    ],
    [
      "another default policy",
      { policies: [closing("default", "p")] },
      { policies: [closing("default", "q", "web")] },
      false,
    ],
    [
      "keys instead of a policy",
      { policies: [closing("a", "p")], keys: { x: 1 } },
      { keys: { y: 1 } },
      false,
    ],
    ["keys without the policy", { policies: [closing("a", "p")], keys: { x: 1 } }, { keys: { x: 1 } }, true],
    ["renamed keys", { keys: { "app/v1/x": 1 } }, { keys: { "app/v2/x": 2 } }, true],
    ["keys of another folder", { keys: { "a/x": 1 } }, { keys: { "b/x": 1 } }, false],
    [
      "a renamed service",
      { services: [{ name: "a", address: "db.test" }] },
      { services: [{ name: "b", address: "db.test" }] },
      true,
    ],
    [
      "another service",
      { services: [{ name: "a", address: "a.test" }] },
      { services: [{ name: "b", address: "b.test" }] },
      false,
    ],
  ])("tells an edit from another file: %s", async (_, first, second, isEdit) => {
    const fabric = await declaredFabric();
    const networks = ["a", "b"].map((name, n) => ({ name, pools: [`10.7${n}.0.0/16`] }));
    await fabric.apply({ set: "networks", networks });
    await fabric.apply({ set: "app", ...first });
    expect((await fabric.plan({ set: "app", ...second })).steps.every(({ refusal }) => !refusal)).toBe(
      isEdit,
    );
  });

  test("takes what belongs to a person or another set only with adopt", async () => {
    const fabric = await declaredFabric();
    await fabric.writer.kvPut("a", bytes("1"), { flags: 7n });
    const first = { set: "first", keys: { a: "2", b: "1" } };
    await expect(fabric.apply(first)).rejects.toThrow("belongs to no set");
    expect(fabric.value("b")).toBeUndefined();
    await fabric.apply(first, { adopt: true });
    expect(fabric.registry.kv("a")?.flags).toBe(7n);
    const second = { set: "second", keys: { a: "2" } };
    await expect(fabric.apply(second)).rejects.toThrow('belongs to set "first"');
    expect((await fabric.apply(second, { adopt: true })).steps).toMatchObject([
      { action: "adopt", from: "first" },
    ]);
    await fabric.apply({ set: "first" });
    expect([fabric.value("a"), fabric.value("b")]).toEqual(["2", undefined]);
  });

  test.each([
    ["a changed key", { "shop/color": "red" }],
    ["a secret that is to be removed", { "shop/password": "other" }],
    ["a new key", { "shop/size": "9" }],
  ])("with the ID of a plan stops after %s", async (_, keys) => {
    const fabric = await declaredFabric();
    await fabric.apply(shop);
    const { id } = await fabric.plan(changed);
    for (const [key, value] of Object.entries(keys)) await fabric.writer.kvPut(key, bytes(value));
    await expect(fabric.apply(changed, { plan: id })).rejects.toMatchObject({ code: "SET_PLAN_OUTDATED" });
    expect(await fabric.bgp.list()).toMatchObject([{ name: "tor" }]);
  });

  test("with the ID of a plan ignores changes outside the set, and can be repeated", async () => {
    const fabric = await declaredFabric();
    const { id } = await fabric.plan(shop);
    await fabric.writer.kvPut("other", bytes("1"));
    expect((await fabric.apply(shop, { plan: id })).id).toBe(id);
    expect((await fabric.apply(shop, { plan: id })).steps).toEqual([]);
  });

  test("can be repeated after the server died at any write", async () => {
    let writes = 0;
    for (let isDone = false; !isDone && writes < 100; writes++) {
      const fabric = await declaredFabric();
      const before = await fabric.storedKeys();
      await fabric.apply(shop);
      const { txn } = fabric.store;
      let left = writes;
      const dying = vi.spyOn(fabric.store, "txn").mockImplementation(async (each) => {
        const isWrite = each.success.some(({ op }) => op !== "get" && op !== "range");
        if (isWrite && left-- <= 0) throw new FabricError("STORE_CLOSED", "killed");
        return txn(each);
      });
      isDone = await fabric.apply(changed).then(Boolean, () => false);
      dying.mockRestore();
      if (writes % 2 === 0) await fabric.restorer.check();
      await fabric.apply(changed);
      expect(await fabric.plan(changed)).toMatchObject({ steps: [], unchanged: 7 });
      await fabric.apply({ set: "shop" });
      expect(await fabric.storedKeys()).toEqual(before);
    }
    expect(writes).toBeGreaterThan(12);
    expect(writes).toBeLessThan(100);
  });

  test("at two servers at once gives a member to one set", async () => {
    const fabric = await declaredFabric();
    const applies = ["a", "b"].map(async (set) =>
      fabric.server().sets.apply(request({ set, keys: { [set]: set, both: set } }), allRights),
    );
    const outcomes = await Promise.allSettled(applies);
    expect(outcomes.filter(({ status }) => status === "rejected")).toMatchObject([
      { reason: { code: "SET_FOREIGN" } },
    ]);
    expect(fabric.registry.kvKeys("")).toEqual([fabric.value("both"), "both"].toSorted());
  });

  test.each([
    [
      "IPAM_NETWORK_INVALID",
      ["networks", 0],
      { networks: [{ name: "a", pools: [{ cidr: "10.9.1.0/24" }] }] },
    ],
    [
      "IPAM_NETWORK_INVALID",
      ["networks", 1],
      { networks: [network, { name: "a", pools: [{ cidr: "10" }] }] },
    ],
    ["SET_INVALID", ["exports", 1], { exports: ["db", "DB"] }],
    ["IPAM_NETWORK_NOT_FOUND", ["policies", 0], { networks: [] }],
    ["BGP_PEER_EXISTS", ["bgpPeers", 0], { bgpPeers: [{ name: "a" }, { name: "b" }] }],
    ["REGISTRY_KEY_INVALID", ["keys", ""], { keys: { "": "a" } }],
    ["REGISTRY_INVALID", ["services", 0], { services: [{ name: "a", address: "a", port: 70_000 }] }],
    ["REGISTRY_INVALID", ["services", 0], { services: [{ name: "a", address: "a", node: "N1" }] }],
    [
      "API_BAD_REQUEST",
      ["queries", 0],
      { queries: [{ name: "a", service: { service: "a" }, dns: { ttl: "x" } }] },
    ],
    ["CONTROL_LINK_INVALID", ["exports", 0], { exports: ["a b"] }],
    ["SET_LIMIT", ["keys", "b"], { keys: { a: "x", b: '"'.repeat(300_000) } }],
    [
      "SET_LIMIT",
      ["keys", "k27"],
      { keys: Object.fromEntries(Array.from({ length: 28 }, (_, at) => [`k${at}`, "x".repeat(300_000)])) },
    ],
  ])("refuses with %s at %j, and writes nothing", async (code, at, mistake) => {
    const fabric = await declaredFabric();
    await fabric.apply(shop);
    await fabric.writer.upsertNode(nodeRecord("n1"));
    const { revision } = await fabric.store.range("sets/");
    const declaration = {
      ...shop,
      ...("networks" in mistake && mistake.networks.length > 0 && { policies: [] }),
    };
    await expect(fabric.apply({ ...declaration, ...mistake })).rejects.toMatchObject({
      code,
      details: at ? { at } : {},
    });
    expect((await fabric.store.range("sets/")).revision).toBe(revision);
  });
});

describe("secrets", () => {
  test("are in no plan and in no import, and do not change the ID of a plan", async () => {
    const fabric = await declaredFabric();
    const files = { "secret.txt": bytes("other").toString("base64") };
    expect((await fabric.plan(shop, { files })).id).toBe((await fabric.plan(shop)).id);
    const shown = [
      await fabric.apply(shop),
      await fabric.plan(shop, { files }),
      await fabric.plan({ ...changed, bgpPeers: [{ name: "tor" }], keys: { "shop/password": "plain" } }),
      await fabric.plan({ set: "other", keys: { "shop/password": "plain" } }),
      await fabric.sets.import("shop", "", allRights),
      await fabric.sets.import("other", "", allRights),
      fabric.logged,
    ];
    expect(JSON.stringify(shown)).not.toContain(secret);
    expect(shown[1]).toMatchObject({
      steps: [{ after: { password: "(new secret)" } }, { after: { value: "(new secret)" } }],
    });
  });
});

test("import() returns a declaration that changes nothing", async () => {
  const fabric = await declaredFabric();
  await fabric.apply(shop);
  await fabric.apply({ set: "other", keys: { theirs: "1" } });
  await fabric.writer.kvPut("temporary", bytes("1"), { ttlMs: 60_000 });
  const body = bytes(JSON.stringify({ Node: "Mail", Address: "192.0.2.9", Service: { Service: "smtp" } }));
  await fabric.handle({ method: "PUT", target: "/v1/catalog/register", headers: {}, body });
  const { declaration, leftOut } = await fabric.sets.import("shop", "", allRights);
  expect(leftOut).toBe(2);
  expect(stepsOf(await fabric.apply(declaration, { adopt: true }))).toEqual([
    "adopt network default",
    "adopt service mail/smtp",
  ]);
});

test("release() leaves the members to nobody", async () => {
  const fabric = await declaredFabric();
  await fabric.apply(shop);
  await fabric.sets.release("shop");
  expect(await fabric.sets.list()).toEqual([]);
  expect((await fabric.plan(shop, { adopt: true })).steps.map(({ action }) => action)).toEqual(
    Array(9).fill("adopt"),
  );
  await expect(fabric.sets.release("shop")).rejects.toMatchObject({ code: "SET_NOT_FOUND" });
});

test.each(["lines", "consul"])(
  "a snapshot in the format %s carries a set into another fabric",
  async (format) => {
    const first = await declaredFabric();
    const second = await declaredFabric();
    await first.apply(shop);
    await second.apply({ set: "gone", keys: { a: "1" } });
    const empty = { headers: {}, body: new Uint8Array() };
    const { body } = await first.handle({ ...empty, method: "GET", target: `/v1/snapshot?format=${format}` });
    const archive = await buffer(body as AsyncIterable<Uint8Array>);
    expect(
      await second.handle({ ...empty, method: "PUT", target: "/v1/snapshot", body: archive }),
    ).toMatchObject({
      status: 200,
    });
    await second.restorer.check();
    expect(await second.sets.list()).toMatchObject([{ name: "shop" }]);
    expect(await second.plan(shop)).toMatchObject({ steps: [], unchanged: 9 });
  },
);

describe("the restorer", () => {
  test("restores every kind once, also with two servers, and reports it", async () => {
    const fabric = await declaredFabric();
    expect(await fabric.status()).toBeUndefined();
    await fabric.apply(shop);
    await fabric.fabric.updateNetwork("shop", { labels: { stage: null, extra: "1" } });
    await fabric.policies.removePolicy("shop", "db");
    await fabric.bgp.remove("tor");
    await fabric.bgp.add({ name: "tor" });
    await fabric.writer.kvPut("shop/color", bytes("red"));
    await fabric.writer.removeNode("external");
    await fabric.writer.deleteQuery(fabric.registry.queryNamed("near-db")?.id ?? "");
    await fabric.links.removeExports(["db"]);
    await Promise.all([1, 2].map(() => fabric.server().restorer.check()));
    expect((await fabric.plan(shop)).steps).toEqual([]);
    expect(fabric.logged.filter((line) => line.startsWith("restored a member"))).toHaveLength(7);
    await expect
      .poll(async () => (await fabric.status())?.summary)
      .toContain("restored network shop, policy shop/db, BGP peer tor and 4 more of set shop");
  });

  test("restores all policies together, although it compared them halfway through a change", async () => {
    const fabric = await declaredFabric();
    const declared = { ...shop, policies: [policy("a"), policy("z")] };
    const other = (name: string) => policy(name, { ingress: [{}] }) as KubernetesPolicy;
    await fabric.apply(declared);
    await fabric.policies.applyPolicies([other("a")]);
    const { changePolicies } = fabric.policies;
    vi.spyOn(fabric.policies, "changePolicies").mockImplementationOnce(async (change) => {
      await fabric.policies.applyPolicies([other("z")]);
      return changePolicies(change);
    });
    await fabric.restorer.check();
    expect(fabric.policies.changePolicies).toHaveBeenCalledOnce();
    expect((await fabric.plan(declared)).steps).toEqual([]);
  });

  test("does not undo an apply that runs at another server", async () => {
    const fabric = await declaredFabric();
    await fabric.apply(shop);
    const { restorer } = fabric.server();
    const { txn } = fabric.writer;
    const checks: Promise<void>[] = [];
    vi.spyOn(fabric.writer, "txn").mockImplementation((...input) => {
      checks.push(restorer.check());
      return txn.apply(fabric.writer, input);
    });
    await fabric.server().sets.apply(request(changed), allRights);
    await Promise.all(checks);
    expect(checks).toHaveLength(3);
    expect(fabric.logged.filter((line) => /^restored|did not finish/.test(line))).toEqual([]);
  });

  test("deletes no network, and says so until the file follows", async () => {
    const fabric = await declaredFabric();
    await fabric.apply(shop);
    await fabric.fabric.updateNetwork("shop", { pools: [{ cidr: "10.39.0.0/16" }] });
    await fabric.restorer.check();
    await expect
      .poll(fabric.status)
      .toMatchObject({ state: "degraded", summary: expect.stringContaining("restore network shop") });
    await fabric.apply(changed);
    await expect.poll(fabric.status).toMatchObject({ state: "ok" });
  });
});

describe("with ACLs", () => {
  async function guarded(rules: string) {
    const fabric = await declaredFabric({ acl: "deny", aclInitialToken: rootToken });
    const call = async (token: string, method: string, target: string, content: object = {}) => {
      const headers = { "x-consul-token": token };
      const { status, body } = await fabric.handle({
        method,
        target,
        headers,
        body: bytes(JSON.stringify(content)),
      });
      return { status, text: String(body) };
    };
    const { ID } = JSON.parse(
      (await call(rootToken, "PUT", "/v1/acl/policy", { Name: "p", Rules: rules })).text,
    );
    const token = JSON.parse((await call(rootToken, "PUT", "/v1/acl/token", { Policies: [{ ID }] })).text);
    const send = (route: string, declaration: object, as: string = token.SecretID) =>
      call(as, "POST", `/v1/heddle/${route}`, request(declaration, { adopt: true }));
    return { ...fabric, call, send, token, policyId: ID };
  }
  const operator = 'operator = "write"\nkey_prefix "app/" { policy = "write" }';

  test.each(["keys", "services", "queries"] as const)(
    "a token without rights on %s can neither plan nor apply them",
    async (section) => {
      const fabric = await guarded(operator);
      const declaration = { set: "shop", [section]: shop[section] };
      for (const route of ["plan", "apply"]) expect((await fabric.send(route, declaration)).status).toBe(403);
      expect((await fabric.send("apply", declaration, rootToken)).status).toBe(200);
      for (const route of ["plan", "apply"])
        expect((await fabric.send(route, { set: "shop" })).status).toBe(403);
      const { text } = await fabric.call(fabric.token.SecretID, "GET", "/v1/heddle/declaration/shop");
      expect(Object.keys(JSON.parse(text).declaration)).toEqual(["set", "networks"]);
    },
  );

  test("a reader can plan, but neither apply nor test a password", async () => {
    const fabric = await guarded('operator = "read"\nkey_prefix "" { policy = "read" }');
    expect((await fabric.send("plan", { set: "a", keys: shop.keys })).status).toBe(200);
    expect((await fabric.send("apply", { set: "a", keys: shop.keys })).status).toBe(403);
    expect((await fabric.send("plan", { set: "a", bgpPeers: shop.bgpPeers })).status).toBe(403);
  });

  test("a set that the owner of the server's socket applied is restored without a token", async () => {
    const fabric = await guarded(operator);
    await fabric.apply({ set: "app", keys: { "app/color": "blue" } });
    await fabric.writer.kvPut("app/color", bytes("red"));
    await fabric.restorer.check();
    expect(fabric.value("app/color")).toBe("blue");
  });

  test.each(["deleted", "narrowed"])("a set is not restored after its token was %s", async (loss) => {
    const fabric = await guarded(operator);
    const declaration = { set: "app", keys: { "app/a": "1" } };
    const changeByHand = async () => {
      await fabric.writer.kvPut("app/a", bytes("2"));
      await fabric.restorer.check();
      return fabric.value("app/a");
    };
    await fabric.send("apply", declaration);
    expect(await changeByHand()).toBe("1");
    if (loss === "deleted")
      await fabric.call(rootToken, "DELETE", `/v1/acl/token/${fabric.token.AccessorID}`);
    else await fabric.call(rootToken, "PUT", `/v1/acl/policy/${fabric.policyId}`, { Name: "p", Rules: "" });
    expect(await changeByHand()).toBe("2");
    await expect
      .poll(async () => (await fabric.status())?.summary)
      .toMatch(/^set app: restore a key: the token/);
    await fabric.send("apply", declaration, rootToken);
    expect(await changeByHand()).toBe("1");
  });
});
