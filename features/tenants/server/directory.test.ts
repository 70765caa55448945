/** The life of a tenant through the API of a server. */
import { describe, expect, test } from "vitest";
import { cidrFamily, cidrOverlaps } from "../../../base/addr/index.ts";
import { declaredFabric, policy, rootToken } from "../../../test/fixtures/declared-fabric.ts";
import { tenantFabric } from "../../../test/fixtures/tenant-fabric.ts";

const tenants = "/v1/heddle/tenants";
const session = { Node: "n1", NodeChecks: [], LockDelay: "0s" };

describe("adding a tenant", () => {
  test("creates a separate network and a token that writes the tenant's keys", async () => {
    const { ask, fabric, physics } = await tenantFabric();
    expect(await ask(physics, "PUT", "/v1/kv/physics/color", "blue")).toBe(true);
    expect((await fabric.networks()).find(({ name }) => name === "physics")).toMatchObject({
      separate: true,
      policy: "isolated",
      labels: { "heddle.io/tenant": "physics" },
    });
    expect(await ask(physics, "GET", tenants)).toMatchObject([
      { name: "physics", tokens: 1, problems: [], networks: [{ name: "physics", pools: ["10.60.0.0/16"] }] },
    ]);
  });

  test("draws pools of both families that overlap no other, also for concurrent requests", async () => {
    const { add, fabric } = await tenantFabric();
    await Promise.all(Array.from({ length: 8 }, (_, n) => add(`team${n}`)));
    const drawn = (await fabric.networks()).filter(({ name }) => name.startsWith("team"));
    expect(drawn.map(({ pools }) => pools.map(({ cidr }) => cidr.includes(":")))).toEqual(
      Array(8).fill([false, true]),
    );
    const all = drawn.flatMap(({ pools }) => pools.map(({ cidr }) => cidr));
    expect(all.filter((a, at) => all.slice(at + 1).some((b) => cidrOverlaps(a, b)))).toEqual([]);
  });

  test.each([
    [{ docker: true }, [4]],
    [{ docker: true, ipv6: true }, [4, 6]],
    [{ ipv6: false }, [4]],
    [{ pools: [{ cidr: "10.69.0.0/16" }], ipv6: true }, [4, 6]],
    [{ pools: [{ cidr: "fd60::/64" }], ipv6: true }, [6]],
  ])("a network with %j has the families %j", async (network, families) => {
    const { ask, root } = await tenantFabric();
    const { networks } = await ask(root, "POST", "/v1/heddle/tenants", { name: "optics", network });
    expect(networks[0].pools.map(cidrFamily)).toEqual(families);
  });

  test.each([
    [{ name: "astro-physics" }, "a hyphen would end its prefix"],
    [{ name: "Astro" }, "lower-case"],
    [{ name: "heddle" }, "reserved"],
    [{ name: "physics" }, "exists already"],
    [{ name: "astro", network: { pools: [{ cidr: "10.60.1.0/24" }] } }, "overlaps"],
    [{ name: "astro", network: { policy: "open" } }, "cannot be open"],
  ])("refuses %j and leaves nothing", async (body, why) => {
    const { call, root, storedKeys } = await tenantFabric();
    const before = await storedKeys();
    expect((await call(root, "POST", tenants, body)).text).toContain(why);
    expect(await storedKeys()).toEqual(before);
  });

  test("is refused while clients without a token may write", async () => {
    const { handle } = await declaredFabric({ acl: "allow", aclInitialToken: rootToken });
    const headers = { "x-consul-token": rootToken };
    const { body } = await handle({
      method: "POST",
      target: tenants,
      headers,
      body: Buffer.from('{"name":"a"}'),
    });
    expect(String(body)).toContain("set `acl: deny`");
  });

  test("takes existing names with its prefix only when asked to", async () => {
    const { call, ask, add, root } = await tenantFabric();
    await ask(root, "PUT", "/v1/kv/astro/password", "secret");
    expect((await call(root, "POST", tenants, { name: "astro" })).text).toContain("1 key (astro/password)");
    const astro = await add("astro", { adopt: true });
    expect((await call(astro, "GET", "/v1/kv/astro/password?raw")).text).toBe("secret");
  });
});

describe("the network of a tenant", () => {
  const labelled = (tenant: string | null) => ({ labels: { "heddle.io/tenant": tenant } });
  test.each([
    ["PUT", "/physics", labelled(null), "cannot change"],
    ["PUT", "/physics", labelled("genomics"), "cannot change"],
    ["PUT", "/default", labelled("physics"), "cannot change"],
    ["PUT", "/physics", { separate: false }, "always separate"],
    ["POST", "", { name: "lab", ...labelled("physics") }, "begins with it"],
    ["POST", "", { name: "astro", ...labelled("astro") }, "no tenant"],
  ])("refuses %s %s %j", async (method, rest, body, why) => {
    const { call, root } = await tenantFabric();
    expect((await call(root, method, `/v1/heddle/networks${rest}`, body)).text).toContain(why);
  });
});

describe("quotas", () => {
  test.each([
    ["keyBytes", 100, "PUT", (n: number) => [`/v1/kv/physics/k${n}`, "x".repeat(50)]],
    [
      "keyBytes",
      100,
      "PUT",
      (n: number) => [
        "/v1/txn",
        [{ KV: { Verb: "set", Key: `physics/k${n}`, Value: btoa("x".repeat(50)) } }],
      ],
    ],
    ["sessions", 1, "PUT", () => ["/v1/session/create", session]],
    [
      "queries",
      1,
      "POST",
      (n: number) => ["/v1/query", { Name: `physics-q${n}`, Service: { Service: "physics-db" } }],
    ],
  ] as const)(
    "%s warns, refuses by name, changes nothing, and can be raised",
    async (quota, max, method, request) => {
      const { call, ask, root, physics, registry } = await tenantFabric();
      const send = (n: number) => call(physics, method, ...(request(n) as [string, unknown]));
      await ask(root, "PUT", `${tenants}/physics`, { quotas: { [quota]: max } });
      expect((await send(1)).status).toBe(200);
      const { problems } = await ask(physics, "GET", `${tenants}/physics`);
      expect(problems).toEqual([
        { summary: expect.stringContaining(`of ${max}`), fix: expect.stringContaining("--quota") },
      ]);
      const { index } = registry;
      expect(await send(2)).toMatchObject({
        status: 429,
        text: expect.stringContaining("heddle tenant update physics --quota"),
      });
      expect(registry.index).toBe(index);
      await ask(root, "PUT", `${tenants}/physics`, { quotas: { [quota]: null } });
      expect((await send(2)).status).toBe(200);
    },
  );

  test("a quota of one is in the singular", async () => {
    const { ask, call, root, physics } = await tenantFabric();
    await ask(root, "PUT", `${tenants}/physics`, { quotas: { sessions: 1 } });
    await ask(physics, "PUT", "/v1/session/create", session);
    expect((await call(physics, "PUT", "/v1/session/create", session)).text).toMatch(/quota of 1 session\b/);
    const { problems } = await ask(physics, "GET", `${tenants}/physics`);
    expect(problems).toMatchObject([{ summary: "the tenant uses 1 of 1 session" }]);
  });

  test("a tenant above its quota can still shrink and delete keys", async () => {
    const { ask, root, physics } = await tenantFabric();
    await ask(physics, "PUT", "/v1/kv/physics/a", "x".repeat(500));
    await ask(root, "PUT", `${tenants}/physics`, { quotas: { keyBytes: 10 } });
    await ask(physics, "PUT", "/v1/kv/physics/a", "x");
    await ask(physics, "DELETE", "/v1/kv/physics/a");
    expect((await ask(physics, "GET", `${tenants}/physics`)).quotas.keyBytes.used).toBe(0);
  });

  test("a flood of events displaces only the tenant's own", async () => {
    const { ask, root, physics, genomics } = await tenantFabric();
    await ask(root, "PUT", "/v1/event/fire/deploy");
    await ask(physics, "PUT", "/v1/event/fire/physics-deploy");
    for (let n = 0; n < 300; n++) await ask(genomics, "PUT", "/v1/event/fire/genomics-tick");
    const names = (await ask(root, "GET", "/v1/event/list")).map(({ Name }: { Name: string }) => Name);
    expect(names).toEqual(["deploy", "physics-deploy", ...Array(64).fill("genomics-tick")]);
  });
});

describe("removing a tenant", () => {
  test("lists everything first, and leaves no record", async () => {
    const { call, ask, add, root, storedKeys, links, apply } = await tenantFabric();
    const before = await storedKeys();
    const astro = await add("astro");
    const templates = {
      TemplatedPolicies: [{ TemplateName: "builtin/tenant", TemplateVariables: { Name: "astro" } }],
    };
    const { ID: role } = await ask(root, "PUT", "/v1/acl/role", { Name: "team", ...templates });
    await ask(root, "PUT", "/v1/acl/token", { Roles: [{ ID: role }] });
    await ask(root, "PUT", "/v1/heddle/history-rules/astro/");
    const { ID: lock } = await ask(astro, "PUT", "/v1/session/create", session);
    await ask(astro, "PUT", `/v1/kv/astro/lock?acquire=${lock}`, "1");
    await ask(astro, "PUT", "/v1/event/fire/astro-deploy");
    await ask(astro, "POST", "/v1/query", { Name: "astro-db", Service: { Service: "astro-db" } });
    const [address] = (await ask(astro, "GET", `${tenants}/astro`)).networks[0].pools[0].split("/");
    await ask(root, "PUT", "/v1/catalog/register", {
      Node: "n1",
      Address: "192.0.2.1",
      Service: { Service: "astro-db", Address: address },
    });
    await links.addExports(["astro-db"]);
    await apply({ set: "astro-app", policies: [policy("db", {}, { namespace: "astro" })] });

    const listed = await ask(root, "DELETE", `${tenants}/astro?dry-run`);
    expect(Object.fromEntries(listed.map(({ kind, count }: never) => [kind, count]))).toEqual({
      token: 2,
      role: 1,
      set: 1,
      policy: 1,
      network: 1,
      export: 1,
      session: 1,
      query: 1,
      "service instance": 1,
      event: 1,
      "history rule": 1,
      key: 1,
    });
    expect(await ask(root, "DELETE", `${tenants}/astro`)).toEqual(listed);
    expect(await storedKeys()).toEqual(before);
    expect((await call(astro, "GET", "/v1/kv/astro/lock")).text).toBe("ACL not found");
  });

  test("is the operator's task", async () => {
    const { call, physics } = await tenantFabric();
    for (const name of ["physics", "genomics", "absent"])
      expect(await call(physics, "DELETE", `${tenants}/${name}`)).toMatchObject({ status: 403 });
  });
});
