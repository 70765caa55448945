import { describe, expect, test } from "vitest";
import { MachineView, Tenancy } from "../../../base/tenancy/index.ts";
import { visibleItem } from "../../../control/server/tenants/visible-items.ts";
import { fullBackup } from "../../../daemon/server/full-backup.ts";
import { type FabricIdentity, routesKey } from "../../../registry/index.ts";
import { nodeRecord } from "../../../test/fixtures/api.ts";
import { declaredFabric } from "../../../test/fixtures/declared-fabric.ts";
import { routeLimits } from "../limits.ts";
import { readRoutes } from "../route.ts";
import { routesPart } from "./part.ts";

const lan = { range: "10.0.5.0/24", via: ["s1"], networks: ["shop"] };
const shop = { name: "shop", pools: [{ cidr: "10.40.0.0/16" }] };

async function open() {
  const server = await declaredFabric();
  const join = async (name: string, more: Partial<FabricIdentity> = {}, id?: string) => {
    const { fabric, ...node } = { ...nodeRecord(name), ...(id && { id }) };
    await server.writer.upsertNode({ ...node, ...(fabric && { fabric: { ...fabric, ...more } }) });
  };
  await join("s1");
  await join("s2");
  await server.fabric.createNetwork(shop);
  const routes = await server.parts.get(routesPart)();
  const stored = async () =>
    Buffer.from((await server.store.range(routesKey)).items[0]?.value ?? []).toString();
  const record = async () => readRoutes(JSON.parse(await stored()))[0];
  const problems = async (code: string) =>
    routes.status(await stored()).flatMap((row) => row.problems?.filter((each) => each.code === code) ?? []);
  return { ...server, join, routes, record, problems };
}

describe("add()", () => {
  test("stores a route, which is in complete backups and leaves no key behind", async () => {
    const { routes, store, registry, storedKeys } = await open();
    expect(await routes.add(lan)).toMatchObject({ ...lan, nodes: false });
    expect(await routes.update(lan.range, { via: ["S2", "s1"] })).toMatchObject({
      via: ["s2", "s1"],
      networks: ["shop"],
    });
    expect([...(await fullBackup(store, registry)).records].map(({ key }) => key)).toContain(routesKey);
    await routes.remove(lan.range);
    expect(await storedKeys()).not.toContain(routesKey);
    await expect(routes.remove(lan.range)).rejects.toMatchObject({ code: "ROUTE_NOT_FOUND" });
  });

  test.each([
    [{ range: "0.0.0.0/0" }, "a default route"],
    [{ range: "10.0.5.7/24" }, "write 10.0.5.0/24"],
    [{ range: "169.254.169.0/24" }, "link-local"],
    [{ range: "10.40.1.0/24" }, 'a pool of network "shop"'],
    [{ range: "fd05::/64" }, 'network "shop" has no IPv6 pool'],
    [{ range: "fd05::/64", networks: [], nodes: true }, "no network with tunnels has an IPv6 pool"],
    [{ via: [] }, "it has 0 gateways"],
    [{ via: ["s1", "S1"] }, "is named twice"],
    [{ via: ["nobody"] }, "is not in the fabric"],
    [{ via: ["theirs"] }, "belongs to a tenant"],
    [{ networks: [] }, "admits nobody"],
    [{ networks: ["none"] }, 'network "none" does not exist'],
    [{ networks: ["vault"] }, 'network "vault" is internal'],
    [{ networks: ["flat"] }, 'network "flat" has the backend direct'],
  ])("refuses %j", async (change, message) => {
    const { routes, fabric, join } = await open();
    await join("theirs", { tenant: "physics" });
    await fabric.createNetwork({ name: "vault", pools: [{ cidr: "10.41.0.0/16" }], policy: "internal" });
    await fabric.createNetwork({ name: "flat", pools: [{ cidr: "10.42.0.0/16" }], backend: "direct" });
    await expect(async () => routes.add({ ...lan, ...change })).rejects.toThrow(message);
  });

  test("stores only one of two overlapping routes that arrive together", async () => {
    const { routes } = await open();
    await Promise.allSettled([routes.add(lan), routes.add({ ...lan, range: "10.0.4.0/23" })]);
    expect(await routes.list()).toHaveLength(1);
  });

  test("refuses more than routesMax routes", async () => {
    const { routes } = await open();
    for (let last = 0; last < routeLimits.routesMax; last++)
      await routes.add({ ...lan, range: `10.0.5.${last}` });
    await expect(routes.add({ ...lan, range: "10.0.6.0/24" })).rejects.toMatchObject({ code: "ROUTE_LIMIT" });
  });
});

test("a later pool cannot overlap a route", async () => {
  const { routes, fabric, parts } = await open();
  await routes.add(lan);
  await expect
    .poll(() => parts.hooks.flatMap((hooks) => hooks.routedRanges?.("shop") ?? []))
    .toEqual([lan.range]);
  const pools = [{ cidr: "10.0.0.0/16" }];
  await expect(fabric.updateNetwork("shop", { pools })).rejects.toThrow("the range of a route");
  await expect(fabric.createNetwork({ name: "late", pools })).rejects.toThrow("the range of a route");
});

describe("update()", () => {
  test("accepts the gateways' ways only if it names the same gateways again", async () => {
    const { routes, record } = await open();
    await routes.add(lan);
    const first = (await record())?.waysAcceptedAtMs;
    await routes.update(lan.range, { nodes: true });
    await routes.update(lan.range, { via: ["s1", "s2"] });
    await routes.put(routes.define({ ...lan, via: ["s1", "s2"] }));
    expect((await record())?.waysAcceptedAtMs).toBe(first);
    await routes.update(lan.range, { via: ["s1", "s2"] });
    expect((await record())?.waysAcceptedAtMs).not.toBe(first);
  });

  test("does not make another machine of a gateway's name the gateway, until it names it", async () => {
    const { routes, join, writer } = await open();
    await routes.add(lan);
    await writer.removeNode("s1");
    await join("s1", {}, "00000000-0000-4000-8000-000000000002");
    const replaced = { gateways: [{ state: "failed", problem: expect.stringContaining("another machine") }] };
    expect(await routes.update(lan.range, { nodes: true })).toMatchObject(replaced);
    expect(await routes.put(routes.define(lan))).toMatchObject(replaced);
    expect(await routes.update(lan.range, { via: ["s1"] })).not.toMatchObject(replaced);
  });

  test("restricts and repairs a route while its gateway is gone", async () => {
    const { routes, writer } = await open();
    await routes.add({ ...lan, nodes: true });
    await writer.removeNode("s1");
    expect(await routes.update(lan.range, { nodes: false })).toMatchObject({ nodes: false });
    await expect(routes.update(lan.range, { via: ["s1"] })).rejects.toThrow("is not in the fabric");
    expect(await routes.update(lan.range, { via: ["s2"] })).toMatchObject({ via: ["s2"] });
  });
});

test("the status names a route without clients whose only gateway is gone", async () => {
  const { routes, store, writer, problems } = await open();
  await writer.setLive("s2", (await store.grantLease(600_000)).id);
  await routes.add(lan);
  await writer.removeNode("s1");
  expect(await problems("route-gateways-down")).toMatchObject([{ subject: lan.range }]);
});

test("the status blames no gateway while no node is live, as during a recovery", async () => {
  const { routes, problems } = await open();
  await routes.add(lan);
  expect(await problems("route-gateways-down")).toEqual([]);
});

test("a network that is created again under the same name is not admitted, and the status says so", async () => {
  const { routes, fabric, problems } = await open();
  await routes.add(lan);
  expect(await problems("route-network-replaced")).toEqual([]);
  await fabric.deleteNetwork("shop", { force: false });
  await fabric.createNetwork(shop);
  await expect
    .poll(() => problems("route-network-replaced"))
    .toMatchObject([{ fix: expect.stringContaining(`route update ${lan.range} --network shop`) }]);
  expect(await routes.get(lan.range)).toMatchObject({ networks: [], removedNetworks: ["shop"] });
  expect(await routes.update(lan.range, { networks: ["shop"] })).toMatchObject({
    networks: ["shop"],
    removedNetworks: [],
  });
  expect(await problems("route-network-replaced")).toEqual([]);
});

test("a route shows the parts of it that an admitted network denies", async () => {
  const { routes, fabric } = await open();
  await fabric.createNetwork({ name: "lab", pools: [{ cidr: "10.50.0.0/16" }], deny: ["10.0.0.0/16"] });
  await fabric.updateNetwork("shop", { deny: ["10.0.5.128/25", "10.0.6.0/24"] });
  expect((await routes.add(lan)).denied).toEqual([{ network: "shop", range: "10.0.5.128/25" }]);
});

test("an apply that replaces a network admits the new one to the declared route", async () => {
  const { routes, apply, plan } = await open();
  const declared = (pool: string) => ({
    set: "site",
    networks: [{ name: "lab", pools: [pool] }],
    routes: [{ ...lan, networks: ["lab"] }],
  });
  await apply(declared("10.50.0.0/16"));
  await apply(declared("10.51.0.0/16"));
  expect(await routes.get(lan.range)).toMatchObject({ networks: ["lab"], removedNetworks: [] });
  expect((await plan(declared("10.51.0.0/16"))).steps).toEqual([]);
});

test("the servers write a declared route only once while its network waits for an apply to replace it", async () => {
  const { fabric, apply, restorer, record } = await open();
  const networks = [{ name: "lab", pools: ["10.50.0.0/16"] }];
  await apply({ set: "site", networks, routes: [{ ...lan, networks: ["lab"] }] });
  await fabric.deleteNetwork("lab", { force: false });
  await fabric.createNetwork({ name: "lab", pools: [{ cidr: "10.51.0.0/16" }] });
  await restorer.check();
  const restored = await record();
  await restorer.check();
  expect(await record()).toEqual(restored);
});

test("a declaration creates, restores, widens and removes a route", async () => {
  const { routes, apply, plan, restorer } = await open();
  const networks = [{ name: "lab", pools: ["10.50.0.0/16"] }];
  const declared = (range: string) => ({
    set: "site",
    networks,
    routes: [{ ...lan, range, networks: ["lab"] }],
  });
  await apply(declared(lan.range));
  expect((await plan(declared(lan.range))).steps).toEqual([]);
  await routes.update(lan.range, { nodes: true });
  await restorer.check();
  expect(await routes.get(lan.range)).toMatchObject({ nodes: false });
  await apply(declared("10.0.4.0/23"));
  expect(await routes.list()).toMatchObject([{ range: "10.0.4.0/23", networks: ["lab"] }]);
  await apply({ set: "site" });
  expect(await routes.list()).toEqual([]);
});

test("a declared route is restricted and restored while a gateway is gone", async () => {
  const { routes, apply, restorer, writer } = await open();
  const declared = (nodes: boolean, via = ["s1", "s2"]) => ({
    set: "site",
    routes: [{ ...lan, via, nodes }],
  });
  await apply(declared(true));
  await writer.removeNode("s1");
  await apply(declared(false));
  await routes.update(lan.range, { nodes: true });
  await restorer.check();
  expect(await routes.get(lan.range)).toMatchObject({ nodes: false });
  await expect(apply(declared(false, ["s2", "nobody"]))).rejects.toThrow("is not in the fabric");
});

test("a tenant's machine gets only the routes of its own networks, and never for its host", () => {
  const networks = ["physics", "genomics"].map((name) => ({
    name,
    pools: [],
    labels: { "heddle.io/tenant": name },
  }));
  const view = new MachineView("physics", new Tenancy(new Map(), networks));
  const routeOf = (...names: readonly string[]) => ({
    nodes: true,
    networks: names.map((name) => ({ name })),
  });
  const seen = (...routes: readonly object[]) =>
    visibleItem(view, ["fabric", ""], routesKey, JSON.stringify(routes));
  expect(JSON.parse(seen(routeOf("genomics", "physics"), routeOf("shop")) ?? "")).toEqual([
    { ...routeOf("physics"), nodes: false, storeAddresses: [] },
  ]);
  expect(seen(routeOf("genomics"))).toBeUndefined();
  expect(seen({ networks: [{ name: "physics", createdAtMs: 1 }] }), "a predecessor's").toBeUndefined();
});
