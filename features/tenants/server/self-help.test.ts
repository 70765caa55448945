/** The routes that a tenant shares with the operator. */
import { buffer } from "node:stream/consumers";
import { expect, test } from "vitest";
import { packSnapshot } from "../../../api/consul/snapshot/archive.ts";
import { policy } from "../../../test/fixtures/declared-fabric.ts";
import { tenantFabric } from "../../../test/fixtures/tenant-fabric.ts";

const policies = "/v1/heddle/policies";
const unplaced = (name: string, spec: object = {}) => policy(name, spec, { namespace: undefined });
const from = (namespaceSelector: object) => unplaced("db", { ingress: [{ from: [{ namespaceSelector }] }] });
const publicKey = "xTIBA5rboUvnH4htodjb6e697QjLERt1NAB4mZqp8Dg=";
const app = {
  set: "physics-app",
  keys: { "physics/color": "blue" },
  services: [{ name: "physics-db", address: "10.60.0.9", port: 5432 }],
  queries: [{ name: "physics-near", service: { service: "physics-db" } }],
  policies: [unplaced("db")],
};

async function fabric() {
  const opened = await tenantFabric();
  const { ask, call, root } = opened;
  return {
    ...opened,
    applied: (token: string, declaration: object, more = {}) =>
      ask(token, "POST", "/v1/heddle/apply", { declaration, ...more }),
    refused: async (token: string, declaration: object, more = {}) => {
      const { index } = opened.registry;
      const { status, text } = await call(token, "POST", "/v1/heddle/apply", { declaration, ...more });
      expect([status >= 400, opened.registry.index], text).toEqual([true, index]);
      return JSON.parse(text).message as string;
    },
    setQuotas: (quotas: object) => ask(root, "PUT", "/v1/heddle/tenants/physics", { quotas }),
  };
}

test("a tenant's policy without a namespace goes to its main network", async () => {
  const { ask, physics, genomics } = await fabric();
  await ask(physics, "POST", policies, [unplaced("db")]);
  expect(await ask(physics, "GET", policies)).toMatchObject([{ metadata: { namespace: "physics" } }]);
  expect(await ask(genomics, "GET", policies)).toEqual([]);
  await ask(physics, "DELETE", `${policies}/physics/db`);
  expect(await ask(physics, "GET", policies)).toEqual([]);
});

test("a removal of several policies treats another tenant's as absent", async () => {
  const { ask, physics, genomics } = await fabric();
  for (const token of [physics, genomics]) await ask(token, "POST", policies, [unplaced("a"), unplaced("b")]);
  const names = ["physics/a", "physics/b", "physics/gone", "genomics/a"];
  await ask(physics, "POST", "/v1/heddle/policy-removals", { policies: names });
  expect(await ask(physics, "GET", policies)).toEqual([]);
  expect(await ask(genomics, "GET", policies)).toHaveLength(2);
});

test("a tenant gets the same responses with and without another tenant", async () => {
  const { ask, call, applied, root, physics, genomics } = await fabric();
  const other = policy("db", {}, { namespace: "genomics" });
  await applied(genomics, { set: "genomics-app", policies: [other], keys: { "genomics/a": "1" } });
  const requests: readonly (readonly [string, string, unknown?])[] = [
    ...["networks", "ipam", "ipam?network=genomics", "containers", "containers?network=genomics"].map(
      (route) => ["GET", route] as const,
    ),
    ...[
      "addresses/10.61.0.5",
      "policies",
      "peers",
      "sets",
      "declaration/physics-a",
      "declaration/genomics-app",
    ].map((route) => ["GET", route] as const),
    ["POST", "policies", [other]],
    ["POST", "policies", [from({ matchLabels: { "kubernetes.io/metadata.name": "genomics" } })]],
    ["DELETE", "policies/genomics/db"],
    ["DELETE", "sets/genomics-app"],
    ["POST", "peers", { name: "physics-laptop", network: "genomics", publicKey }],
    ["POST", "plan", { declaration: { set: "genomics-app" } }],
    ["POST", "plan", { declaration: { set: "physics-a", policies: [other] } }],
    ["POST", "plan", { declaration: { set: "physics-a", keys: { "genomics/a": "1" } } }],
  ];
  const observe = async () => {
    const responses = [];
    for (const [method, route, body] of requests) {
      const { status, text } = await call(physics, method, `/v1/heddle/${route}`, body);
      responses.push([method, route, status, text]);
    }
    return responses;
  };
  const beside = await observe();
  expect(await ask(genomics, "GET", policies)).toHaveLength(1);
  await ask(root, "DELETE", "/v1/heddle/tenants/genomics");
  expect(await observe()).toEqual(beside);
  expect(await ask(physics, "GET", "/v1/heddle/networks")).toMatchObject([{ name: "physics" }]);
});

test.each([
  [{ matchLabels: { "heddle.io/tenant": "physics" } }, 204],
  [{ matchLabels: { "kubernetes.io/metadata.name": "physics" } }, 204],
  [{ matchLabels: { "heddle.io/nodes": "true" } }, 204],
  [{}, 400],
  [{ matchLabels: { "kubernetes.io/metadata.name": "default" } }, 400],
  [{ matchExpressions: [{ key: "heddle.io/tenant", operator: "NotIn", values: ["physics"] }] }, 400],
  [{ matchExpressions: [{ key: "heddle.io/tenant", operator: "In", values: ["physics", "genomics"] }] }, 400],
])("a tenant's namespaceSelector %j gets status %i", async (selector, status) => {
  const { call, physics } = await fabric();
  expect((await call(physics, "POST", policies, [from(selector)])).status).toBe(status);
});

test("the quotas of policies and peers refuse only what is new", async () => {
  const { ask, call, physics, setQuotas } = await fabric();
  await setQuotas({ policies: 1, peers: 0 });
  await ask(physics, "POST", policies, [unplaced("a")]);
  await ask(physics, "POST", policies, [unplaced("a")]);
  expect((await call(physics, "POST", policies, [unplaced("b")])).text).toContain("--quota policies=N");
  const add = async (name: string) =>
    (await call(physics, "POST", "/v1/heddle/peers", { name, network: "physics", publicKey })).text;
  expect(await add("laptop")).toContain("physics-laptop");
  expect(await add("physics-laptop")).toContain("--quota peers=N");
});

test("a tenant applies, imports and removes a set, which the servers restore", async () => {
  const { ask, applied, restorer, value, physics } = await fabric();
  expect((await applied(physics, app)).steps).toHaveLength(4);
  await ask(physics, "DELETE", "/v1/kv/physics/color");
  await ask(physics, "DELETE", `${policies}/physics/db`);
  await restorer.check();
  expect(value("physics/color")).toBe("blue");
  const { declaration, leftOut } = await ask(physics, "GET", "/v1/heddle/declaration/physics-app");
  expect([Object.keys(declaration).sort(), leftOut]).toEqual([Object.keys(app).sort(), 0]);
  expect((await applied(physics, declaration)).steps).toEqual([]);
  await applied(physics, { set: app.set });
  expect(await ask(physics, "GET", "/v1/heddle/sets")).toEqual([]);
});

test.each([
  [{ set: "app" }, '"physics-app"'],
  [{ networks: [{ name: "physics-b" }] }, "declares only keys"],
  [{ tenants: [{ name: "physics", quotas: { sets: 99 } }] }, "declares only keys"],
  [{ keys: { color: "blue" } }, '"physics/color"'],
  [{ services: [{ name: "physics-db", address: "10.61.0.9" }] }, "outside of the networks of tenant physics"],
  [
    {
      services: [
        { name: "physics-db", address: "10.60.0.9", meta: { "heddle-failover": "genomics-db@dc1" } },
      ],
    },
    "physics-genomics-db",
  ],
  [{ services: [{ name: "physics-db", id: "db", address: "10.60.0.9" }] }, '"physics-db"'],
  [{ services: [{ name: "physics-db", node: "n1", address: "10.60.0.9" }] }, "omit `node`"],
])("a tenant cannot declare %j", async (entries, advice) => {
  const { refused, physics } = await fabric();
  expect(await refused(physics, { ...app, ...entries })).toContain(advice);
});

test.each(["keyBytes", "services", "queries", "policies", "sets"])(
  "a plan shows the quota %s, and the apply changes nothing",
  async (quota) => {
    const { ask, refused, physics, setQuotas } = await fabric();
    await setQuotas({ [quota]: 0 });
    const { steps } = await ask(physics, "POST", "/v1/heddle/plan", { declaration: app });
    expect(steps).toContainEqual(
      expect.objectContaining({
        refusal: expect.objectContaining({ details: expect.objectContaining({ quota }) }),
      }),
    );
    expect(await refused(physics, app)).toContain("would exceed its quota");
  },
);

test("the restorer keeps to the quota of the tenant", async () => {
  const { ask, applied, restorer, physics, setQuotas } = await fabric();
  await setQuotas({ policies: 1 });
  await applied(physics, app);
  await ask(physics, "DELETE", `${policies}/physics/db`);
  await ask(physics, "POST", policies, [unplaced("other")]);
  await restorer.check();
  expect(await ask(physics, "GET", "/v1/heddle/sets")).toMatchObject([
    { problem: expect.stringContaining("quota") },
  ]);
});

test("a tenant takes nothing from the sets of the operator", async () => {
  const { call, applied, refused, root, physics } = await fabric();
  await applied(root, { set: "floor", policies: [policy("db", {}, { namespace: "physics" })] });
  expect(await refused(physics, app, { adopt: true })).toContain("a set of the operator");
  await applied(root, { set: "physics-base", networks: [{ name: "physics-b", tenant: "physics" }] });
  expect(await refused(physics, { set: "physics-base" })).toContain("leaves this set to the operator");
  expect((await call(physics, "DELETE", "/v1/heddle/sets/physics-base")).status).toBe(403);
});

test("a restore passes neither the prefix nor the quota", async () => {
  const { ask, call, handle, store, value, physics, setQuotas } = await fabric();
  for (const key of ["a", "b"]) await ask(physics, "PUT", `/v1/kv/physics/${key}`, "x".repeat(100));
  const body = await buffer(
    packSnapshot({ datacenter: "dc1", revision: 1, at: "" }, (await store.range("kv/")).items),
  );
  await ask(physics, "DELETE", "/v1/kv/physics/?recurse");
  await setQuotas({ keyBytes: 200 });
  const headers = { "x-consul-token": physics };
  const response = await handle({
    method: "PUT",
    target: "/v1/heddle/restore?prefix=physics/",
    headers,
    body,
  });
  expect([String(response.body), value("physics/a")]).toEqual([
    expect.stringContaining("TENANT_QUOTA"),
    undefined,
  ]);
  for (const choice of ["prefix=physics", "key=genomics/a", "policy=physics/*", "all"])
    expect((await call(physics, "PUT", `/v1/heddle/restore?${choice}`)).status).toBe(403);
});

const declared = {
  set: "teams",
  tenants: [{ name: "optics", quotas: { peers: 0 } }],
  networks: [{ name: "optics", tenant: "optics" }, { name: "plain" }],
};

test("an apply draws pools, which a repeated apply and the restorer keep", async () => {
  const { ask, applied, restorer, root } = await fabric();
  const { id, steps } = await ask(root, "POST", "/v1/heddle/plan", { declaration: declared });
  expect(steps[1].after.pools).toBe("(drawn by the apply)");
  await applied(root, declared, { plan: id });
  const pools = async () => (await ask(root, "GET", "/v1/heddle/tenants/optics")).networks[0].pools;
  const drawn = await pools();
  expect((await applied(root, declared)).steps).toEqual([]);
  for (const repair of [() => restorer.check(), () => applied(root, declared)]) {
    await ask(root, "DELETE", "/v1/heddle/networks/optics");
    await repair();
    expect(await pools()).toEqual(drawn);
  }
});

test("a declared network keeps its families, and one for Docker gets IPv6 only on request", async () => {
  const { ask, applied, refused, root } = await fabric();
  const withNetworks = (...networks: object[]) => ({ set: "teams", networks });
  const poolCounts = async () =>
    Object.fromEntries(
      (await ask(root, "GET", "/v1/heddle/networks")).map((each: { name: string; pools: [] }) => [
        each.name,
        each.pools.length,
      ]),
    );
  await applied(root, withNetworks({ name: "old" }));
  const old = { name: "old", docker: true };
  await applied(root, withNetworks(old, { name: "shop", docker: true }));
  expect(await poolCounts()).toMatchObject({ old: 2, shop: 1 });
  const both = withNetworks(old, { name: "shop", docker: true, ipv6: true });
  const { steps } = await ask(root, "POST", "/v1/heddle/plan", { declaration: both });
  expect(steps[0].after.pools).toEqual([...steps[0].before.pools, "(drawn by the apply)"]);
  await applied(root, both);
  expect(await poolCounts()).toMatchObject({ old: 2, shop: 2 });
  expect(await refused(root, withNetworks({ ...old, ipv6: false }))).toContain("cannot be removed");
  expect((await applied(root, both)).steps).toEqual([]);
  const declaration = withNetworks({ name: "lab", pools: ["10.61.0.0/16"], ipv6: true });
  expect(await refused(root, declaration)).toContain("remove the field ipv6");
});

test("a declaration takes the names and sizes of quotas as the command does, and explains a mistake", async () => {
  const { applied, refused, registry, root } = await fabric();
  const withQuotas = (quotas: object) => ({ ...declared, tenants: [{ name: "optics", quotas }] });
  await applied(root, withQuotas({ keyBytes: "128MiB", "published-ports": 5 }));
  expect(registry.acl.tenants.get("optics")?.quotas).toEqual({ keyBytes: 2 ** 27, publishedPorts: 5 });
  expect((await applied(root, withQuotas({ "key-bytes": 2 ** 27, publishedPorts: 5 }))).steps).toEqual([]);
  expect(await refused(root, withQuotas({ keyBytes: "much" }))).toContain("a size such as 64MiB");
  expect(await refused(root, withQuotas({ peers: -1 }))).toContain("a whole number");
  expect(await refused(root, withQuotas({ keys: 1 }))).toContain("use keyBytes, services");
  expect(await refused(root, withQuotas({ keyBytes: 1, "key-bytes": 2 }))).toContain("remove one");
});

test("an apply changes the quotas of a tenant, and removes it only if it owns nothing else", async () => {
  const { ask, applied, refused, registry, root } = await fabric();
  expect(await refused(root, { ...declared, tenants: [] })).toContain("there is no tenant");
  await applied(root, declared);
  expect(await ask(root, "GET", "/v1/heddle/tenants/optics")).toMatchObject({
    tokens: 0,
    quotas: { peers: { max: 0 } },
  });
  await applied(root, { ...declared, tenants: [{ name: "optics" }] });
  expect(registry.acl.tenants.get("optics")?.quotas).toEqual({});
  await ask(root, "PUT", "/v1/kv/optics/data", "1");
  expect(await refused(root, { set: "teams" })).toContain("1 key; `heddle tenant rm optics`");
  await ask(root, "DELETE", "/v1/kv/optics/data");
  await applied(root, { set: "teams" });
  expect(registry.acl.tenants.has("optics")).toBe(false);
});
