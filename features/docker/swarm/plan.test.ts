import { describe, expect, test } from "vitest";
import { parseCidr } from "../../../base/addr/index.ts";
import { shown } from "../../../base/problems/index.ts";
import { tenantLabel } from "../../../base/tenancy/index.ts";
import type { SwarmNetwork } from "../../../daemon/process/index.ts";
import { defineNetwork } from "../../../ipam/index.ts";
import { type EngineNetwork, swarmDriverName } from "../engine/network.ts";
import { chooseLocal, configName, planSwarm, type SwarmObserved, type SwarmState } from "./plan.ts";

const subnets = [parseCidr("10.50.0.0/16")];
const shop = { name: "shop", subnets, isInternal: false, config: "heddle-config-shop", mark: "/1" };

const listed = (name: string, rest: Partial<EngineNetwork>): EngineNetwork => ({
  id: `id of ${name}`,
  name,
  driver: "bridge",
  ipamDriver: "default",
  endpoints: [],
  addresses: [],
  ...rest,
});
const managed = {
  ipamDriver: "heddle",
  labels: { "heddle.managed": "true", "heddle.subnets": "10.50.0.0/16" },
};
const config = listed(shop.config, { ...managed, isConfigOnly: true, options: { "heddle.network": "shop" } });
const overlay: SwarmNetwork = { id: "s1", name: "shop", driver: "overlay", isInternal: false, services: [] };
const own: SwarmNetwork = { ...overlay, driver: swarmDriverName, config: shop.config };

const node = (role: SwarmState["role"], ...networks: SwarmNetwork[]): SwarmState => ({
  role,
  networks: { kind: "known", networks },
});
const silent: SwarmState = { role: "worker", networks: { kind: "silent", reason: "it is down" } };
const unmanaged: SwarmState = { role: "worker", networks: { kind: "unmanaged" } };
const forbidden: SwarmState = { role: "worker", networks: { kind: "forbidden" } };

function plan(desired: readonly (typeof shop)[], observed: Partial<SwarmObserved>) {
  const { steps, ...rest } = planSwarm(desired, {
    networks: [config],
    containers: [],
    isCurrent: true,
    swarm: node("leader", own),
    plugin: "enabled",
    ownConfigs: [shop.config],
    ...observed,
  });
  return {
    ...rest,
    problems: rest.problems.map(shown),
    steps: steps.map((step) => ("name" in step ? `${step.kind} ${step.name}` : step.kind)),
  };
}

describe("planSwarm()", () => {
  test("creates the configuration, then the plugin, and on the leader the network", () => {
    const steps = (role: SwarmState["role"]) =>
      plan([shop], { networks: [], plugin: "absent", swarm: node(role) }).steps;
    const ofNode = ["create heddle-config-shop", "install plugin", "enable plugin"];
    expect(steps("leader")).toEqual([...ofNode, "create shop"]);
    expect(steps("manager")).toEqual(ofNode);
    expect(steps("worker")).toEqual(ofNode);
  });

  test("changes nothing when all is there", () => {
    expect(plan([shop], {})).toEqual({
      steps: [],
      problems: [],
      lacking: [],
      remarks: [],
      isPostponed: false,
    });
  });

  test("finds no problem on the machine of a tenant, which may not ask the managers", () => {
    expect(plan([shop], { swarm: forbidden })).toMatchObject({ steps: [], problems: [], remarks: [] });
  });

  test("removes the parts of a host that has left its Swarm", () => {
    expect(plan([shop], { swarm: undefined }).steps).toEqual(["remove heddle-config-shop", "remove plugin"]);
  });

  test.each([
    ["an overlay has the name", { swarm: node("leader", overlay) }, "--no-swarm"],
    ["a local network has the name", { networks: [config, listed("shop", {})] }, "docker network rm shop"],
    ["no manager runs Heddle", { swarm: unmanaged }, "heddle join"],
    [
      "the services of an earlier network remain",
      { swarm: node("leader", { ...own, config: "heddle-config-shop.7", services: ["web"] }) },
      "docker service rm",
    ],
  ])("takes no step, and reports a problem, if %s", (_, observed, fix) => {
    expect(plan([shop], observed)).toMatchObject({
      steps: [],
      problems: [{ fix: expect.stringContaining(fix) }],
      lacking: ["shop"],
    });
  });

  test("replaces the unused network of an earlier owner", () => {
    const swarm = node("leader", { ...own, config: "heddle-config-shop.7" });
    expect(plan([shop], { swarm }).steps).toEqual(["remove shop", "create shop"]);
  });

  test.each([
    ["a service uses the network", { swarm: node("leader", { ...own, services: ["web"] }) }],
    ["the Swarm still has the network", { swarm: node("worker", own) }],
    ["no manager answers", { swarm: silent }],
    ["the view may be out of date", { isCurrent: false }],
    ["they belong to another agent", { swarm: node("worker"), ownConfigs: [], plugin: "absent" as const }],
  ])("removes no part while %s", (_, observed) => {
    expect(plan([], observed).steps).toEqual([]);
  });

  test("removes the Swarm's network first, and then the parts of each node", () => {
    expect(plan([], {}).steps).toEqual(["remove shop"]);
    expect(plan([], { swarm: node("worker") }).steps).toEqual(["remove heddle-config-shop", "remove plugin"]);
  });
});

describe("chooseLocal()", () => {
  const local = listed("shop", { ...managed, driver: "heddle" });

  test.each([
    ["outside of a Swarm", undefined, [], true],
    ["if the name is free", node("worker"), [], true],
    ["if no manager can be asked", unmanaged, [], true],
    ["if an overlay has the name", node("worker", overlay), [local], false],
    ["while Heddle's own network is still in the Swarm", node("worker", own), [], false],
    ["while the managers are silent", silent, [], false],
    ["that exists, while the managers are silent", silent, [local], true],
  ])("decides on a local network %s", (_, swarm, networks, isChosen) => {
    expect(chooseLocal([shop], [], { networks, swarm }).desired).toEqual(isChosen ? [shop] : []);
  });

  test("keeps the local network of a worker until the Swarm has its own", () => {
    const isChosen = (swarm: SwarmState) =>
      chooseLocal([shop], [shop], { networks: [local], swarm }).desired.length > 0;
    const swarms = [node("worker"), node("leader"), node("worker", own), forbidden];
    expect(swarms.map(isChosen)).toEqual([true, false, false, false]);
  });

  test.each([node("worker"), unmanaged, forbidden, silent])(
    "gives a node no new local network with the name of one for Swarm: $networks.kind",
    (swarm) => expect(chooseLocal([shop], [shop], { networks: [], swarm }).desired).toEqual([]),
  );
});

test("configName() differs for the successor of a tenant", () => {
  const spec = { name: "physics", pools: [{ cidr: "10.60.0.0/16" }], labels: { [tenantLabel]: "physics" } };
  expect(configName(defineNetwork(spec, 1))).not.toBe(configName(defineNetwork(spec, 2)));
});
