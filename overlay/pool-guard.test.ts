import { describe, expect, test } from "vitest";
import { parseCidr, parseIp } from "../base/addr/index.ts";
import type { Route } from "../kernel/index.ts";
import { dualStackNetwork, remoteNode } from "../test/fixtures/overlay-nodes.ts";
import type { NodeDesired } from "./desired.ts";
import type { TablesObserved } from "./observed/observed.ts";
import { poolGuards } from "./pool-guard.ts";

const pool = parseCidr("10.1.0.0/16");
const network = { ...dualStackNetwork, pools: [pool] };

function route(to: string, via?: string): Route {
  return { to: parseCidr(to), type: "unicast", protocol: 3, table: 254, ...(via && { via: parseIp(via) }) };
}

const byDefault = route("0.0.0.0/0", "192.0.2.254");

function guardsOf(desired: Partial<NodeDesired> = {}, host: Partial<TablesObserved["hostRouting"]> = {}) {
  const routes = [byDefault, route("192.0.2.0/24")];
  return poolGuards(
    { networks: [network], remotes: [{ ...remoteNode, prefixes: [] }], ...desired },
    { hostRouting: { routes, familiesWithRules: [], ...host } },
  );
}

describe("poolGuards()", () => {
  test("filters by the gateway of the default route", () => {
    expect(guardsOf()).toEqual([{ kind: "filter", family: 4, pools: [pool], gateways: ["192.0.2.254"] }]);
  });

  test("filters by the gateways of all routes around a pool, and of no others", () => {
    const routes = [byDefault, route("10.0.0.0/8", "192.0.2.9"), route("172.16.0.0/12", "192.0.2.10")];
    expect(guardsOf({}, { routes })).toMatchObject([{ gateways: ["192.0.2.254", "192.0.2.9"] }]);
  });

  test.each([
    ["a default route without a gateway", [route("0.0.0.0/0")]],
    ["a gateway of the other family", [route("0.0.0.0/0", "fe80::1")]],
    ["a route with several gateways", [{ ...byDefault, isMultipath: true as const }]],
    ["five gateways", [11, 12, 13, 14, 15].map((last) => route("0.0.0.0/0", `192.0.2.${last}`))],
    ["a gateway that is a node", [route("0.0.0.0/0", remoteNode.underlay[0])]],
  ])("uses rules on a host with %s", (_what, routes) => {
    expect(guardsOf({}, { routes })).toEqual([{ kind: "rules", family: 4, pools: [pool] }]);
  });

  test.each(["bgp", "wireguard"])("uses rules in a fabric with the backend %s", (backend) => {
    expect(guardsOf({ networks: [{ ...network, backend }] })).toMatchObject([{ kind: "rules" }]);
  });

  test("uses rules only in the family in which another program has some", () => {
    expect(guardsOf({ networks: [dualStackNetwork] }, { familiesWithRules: [6] })).toMatchObject([
      { family: 4, kind: "filter" },
      { family: 6, kind: "rules" },
    ]);
  });

  test("leaves out a shared pool, and one into which the host routes by its gateway", () => {
    expect(guardsOf({ sharedPools: [pool] })).toEqual([]);
    const routes = [byDefault, route("10.1.200.0/24", "192.0.2.254")];
    expect(guardsOf({}, { routes })).toMatchObject([{ kind: "filter", pools: [] }]);
  });
});
