import { expect, test } from "vitest";
import { parseCidr } from "../../../base/addr/index.ts";
import { defineNetwork } from "../../../ipam/index.ts";
import type { ListedContainer } from "../engine/listed-container.ts";
import type { EngineNetwork } from "../engine/network.ts";
import { creationBody, desiredNetwork, managedLabel, type Observed, planNetworks } from "./plan.ts";

const v4 = parseCidr("10.50.0.0/16");
const v6 = parseCidr("fd50::/64");
const shop = { name: "shop", subnets: [v4], isInternal: false };
const bare = { id: "n1", name: "shop", endpoints: [], addresses: [] };
const byHand: EngineNetwork = { ...bare, driver: "heddle", ipamDriver: "heddle", subnets: [v4] };
const own: EngineNetwork = { ...byHand, labels: { [managedLabel]: "true" } };
const bridge: EngineNetwork = { ...bare, driver: "bridge", ipamDriver: "default" };
const stopped: ListedContainer = {
  id: "c1",
  name: "web",
  isRunning: false,
  networks: [{ keys: ["shop"], fixed: [] }],
};
const unknown = { fabricNetworkOf: () => undefined };

/** Returns the plan in words. */
function steps(desired: readonly (typeof shop)[], observed: Partial<Observed>): string[] {
  const plan = planNetworks(desired, {
    networks: [],
    containers: [],
    dockerVersion: "26.1.5",
    fabricNetworkOf: () => "shop",
    ownNames: ["shop"],
    isCurrent: true,
    ...observed,
  });
  return [
    ...plan.remove.map(() => "remove"),
    ...plan.create.map(() => "create"),
    ...plan.problems.map(({ code }) => code),
    ...plan.remarks,
    ...(plan.isPostponed ? ["postponed"] : []),
  ];
}

test.each<[string, Partial<Observed>, string[]]>([
  ["is created", {}, ["create"]],
  ["is created without a server", { isCurrent: false }, ["create"]],
  ["is left alone once it exists", { networks: [own] }, []],
  ["may be made by hand", { networks: [byHand] }, []],
  ["may have a second name", { networks: [{ ...byHand, name: "shop_default" }] }, ["create"]],
  ["never replaces a bridge", { networks: [bridge], ...unknown }, ["docker-network-missing"]],
  [
    "never replaces one of another fabric network",
    { networks: [byHand], fabricNetworkOf: () => "lab" },
    ["docker-network-missing"],
  ],
  [
    "is not created over the subnet of a bridge",
    { networks: [{ ...bridge, name: "old", subnets: [parseCidr("10.50.3.0/24")] }] },
    ["docker-subnet-taken"],
  ],
  ["is replaced if the journal was lost", { networks: [own], ...unknown }, ["remove", "create"]],
  ["is replaced if it had other pools", { networks: [{ ...own, subnets: [v6] }] }, ["remove", "create"]],
  ["is replaced if it was internal", { networks: [{ ...own, isInternal: true }] }, ["remove", "create"]],
  [
    "is not replaced under a container",
    { networks: [own], containers: [stopped], ...unknown },
    ["docker-network-missing"],
  ],
])("a desired network %s", (_, observed, expected) => {
  expect(steps([shop], observed)).toEqual(expected);
});

test.each<[string, Partial<Observed>, string[]]>([
  ["is removed", {}, ["remove"]],
  ["stays for a stopped container", { containers: [stopped] }, ["shop stays until the removal of web"]],
  ["stays while the view may be out of date", { isCurrent: false }, ["postponed"]],
  ["stays if it was made by hand", { networks: [byHand] }, []],
  ["stays if another agent made it", { ownNames: [] }, []],
])("a network that is no longer desired %s", (_, observed, expected) => {
  expect(steps([], { networks: [own], ...observed })).toEqual(expected);
});

test("an added pool replaces an unused network only if it brings a new family", () => {
  const grown = { ...shop, subnets: [v4, parseCidr("10.51.0.0/16")] };
  const dual = { ...shop, subnets: [v4, v6] };
  expect(steps([grown], { networks: [own] })).toEqual([]);
  expect(steps([dual], { networks: [own] })).toEqual(["remove", "create"]);
  expect(steps([dual], { networks: [own], containers: [stopped] })).toEqual([
    "shop gets its new address family after the removal of web",
  ]);
});

test("a network without IPv4 needs Docker 28", () => {
  const six = { ...shop, subnets: [v6] };
  expect(steps([six], { dockerVersion: "20.10.24+dfsg1" })).toEqual(["docker-network-missing"]);
  expect(steps([six], { dockerVersion: "29.0.0" })).toEqual(["create"]);
});

test("a kernel without IPv6 gets only the IPv4 pools", () => {
  const network = defineNetwork({ name: "shop", pools: [{ cidr: v4 }, { cidr: v6 }] }, 0);
  expect(creationBody(desiredNetwork(network, true))).toMatchObject({ EnableIPv6: true });
  expect(creationBody(desiredNetwork(network, false))).toMatchObject({
    EnableIPv6: false,
    IPAM: { Config: [{ Subnet: v4 }] },
  });
});

test("the setting is refused for a name that Docker reserves", () => {
  const spec = { name: "default", pools: [{ cidr: v4 }], docker: true };
  expect(() => defineNetwork(spec, 0)).toThrow("Docker reserves this name");
});
