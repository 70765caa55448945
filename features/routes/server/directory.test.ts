import { describe, expect, test } from "vitest";
import { MachineView, Tenancy } from "../../../base/tenancy/index.ts";
import { capabilities } from "../../../control/index.ts";
import { visibleItem } from "../../../control/server/tenants/visible-items.ts";
import { fullBackup } from "../../../daemon/server/full-backup.ts";
import { type FabricIdentity, routesKey } from "../../../registry/index.ts";
import { nodeRecord } from "../../../test/fixtures/api.ts";
import { declaredFabric } from "../../../test/fixtures/declared-fabric.ts";
import { routeLimits } from "../limits.ts";
import { routesPart } from "./part.ts";

const lan = { range: "10.0.5.0/24", via: ["s1"], networks: ["shop"] };
const shop = { name: "shop", pools: [{ cidr: "10.40.0.0/16" }] };

async function open() {
  const server = await declaredFabric();
  const join = async (name: string, more: Partial<FabricIdentity> = {}) => {
    const { fabric, ...node } = nodeRecord(name);
    const release = { version: "0.10.0", capabilities };
    await server.writer.upsertNode({ ...node, ...(fabric && { fabric: { ...fabric, release, ...more } }) });
  };
  await join("s1");
  await join("s2");
  await server.fabric.createNetwork(shop);
  return { ...server, join, routes: await server.parts.get(routesPart)() };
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

  test("refuses a route while a node runs an earlier release", async () => {
    const { routes, join } = await open();
    await join("old", {
      release: { version: "0.9.0", capabilities: capabilities.filter((each) => each !== "routes") },
    });
    await expect(routes.add({ ...lan, via: ["old"] })).rejects.toThrow("runs a release without routes");
    await expect(routes.add(lan)).rejects.toMatchObject({ code: "CONTROL_CAPABILITY_MISSING" });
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

test("a network that is created again under the same name is not admitted", async () => {
  const { routes, fabric } = await open();
  await routes.add(lan);
  await fabric.deleteNetwork("shop", { force: false });
  await fabric.createNetwork(shop);
  expect(await routes.get(lan.range)).toMatchObject({ networks: [], removedNetworks: ["shop"] });
  expect(await routes.update(lan.range, { networks: ["shop"] })).toMatchObject({
    networks: ["shop"],
    removedNetworks: [],
  });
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
    { ...routeOf("physics"), nodes: false },
  ]);
  expect(seen(routeOf("genomics"))).toBeUndefined();
});
