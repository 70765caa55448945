import { describe, expect, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import { tenantLabel } from "../../../base/tenancy/index.ts";
import { emptyFabricView } from "../../../daemon/agent/dataplane/fabric-view.ts";
import { defineNetwork } from "../../../ipam/index.ts";
import { groupIdsOf, type NetworkPolicy, type Pod } from "../../../policy/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { writtenPolicy } from "../../../test/fakes/random-policies.ts";
import type { JointChange } from "../kernel/filter-input.ts";
import { policyChangeLimits } from "./limits.ts";
import { PolicyRollout } from "./policy-rollout.ts";
import type { PolicyState } from "./policy-state.ts";

const withApp = (app: string) => [{ key: "app", operator: "In", values: [app] }] as const;

function policy(selects: string, admits: string): NetworkPolicy {
  const peers = [{ kind: "pods", namespaces: [], endpoints: withApp(admits) }] as const;
  return {
    network: "prod:shop",
    name: selects,
    endpoints: withApp(selects),
    ingress: [{ peers, ports: [] }],
  };
}

function endpoint(app: string, ip = "10.1.0.2") {
  const pod: Pod = {
    cluster: "prod",
    namespace: "shop",
    name: ip,
    labels: { app },
    namespaceLabels: {},
    namedPorts: [],
  };
  return { network: "pods", ips: [parseIp(ip)], labels: {}, pod };
}

const listed = (...all: readonly NetworkPolicy[]) => ({ all, unreadable: [] });
const staged = (stage: string) =>
  new Map([
    ["pods", defineNetwork({ name: "pods", pools: [{ cidr: "10.1.0.0/16" }], labels: { stage } }, 0)],
  ]);

/** No members are known until `learn`. */
function open(first: Partial<PolicyState> = {}) {
  const clock = new ManualClock();
  let isKnown = false;
  const known = new Set<string>();
  /** The changes that have come into force. The kernel has one when the test resolves it. */
  const loads: (JointChange & { readonly resolve: () => void })[] = [];
  const rollout = new PolicyRollout({
    clock,
    members: { prepare: () => undefined, isKnown: (groups) => isKnown || groups.isSubsetOf(known) },
    load: (change) => new Promise((resolve) => loads.push({ ...change, resolve })),
    onSwitch: () => undefined,
  });
  const state = {
    policies: listed(),
    networks: staged("dev"),
    endpoints: [endpoint("db")],
    hasClusterPolicies: true,
    ...first,
  };
  rollout.enforce(state);
  const learn = (only?: NetworkPolicy) => {
    isKnown = !only;
    for (const group of only ? groupIdsOf(only) : []) known.add(group);
    rollout.review();
  };
  return { clock, rollout, state, learn, loads };
}

test("policies and the labels of networks come into force together, when the members are known", () => {
  const { rollout, state, learn } = open();
  const next = { ...state, policies: listed(policy("db", "web")), networks: staged("prod") };
  const inForce = () => [
    rollout.policies,
    rollout.view({ ...emptyFabricView, ...next }).networks.get("pods")?.labels,
  ];
  rollout.receive(next);
  expect(inForce()).toEqual([state.policies, { stage: "dev" }]);
  expect([endpoint("db"), endpoint("other")].map((each) => rollout.concerns(each))).toEqual([true, false]);
  learn();
  expect(inForce()).toEqual([next.policies, { stage: "prod" }]);
});

test("a policy that selects no endpoint of the node waits for nothing", () => {
  const { rollout, state } = open();
  rollout.receive({ ...state, policies: listed(policy("other", "web")) });
  expect(rollout.policies?.all).toHaveLength(1);
});

test("further changes do not extend the wait", async () => {
  const { clock, rollout, state } = open();
  const last = listed(policy("db", "later"));
  rollout.receive({ ...state, policies: listed(policy("db", "web")) });
  await clock.advance(policyChangeLimits.policyChangeWaitMs - 1);
  rollout.receive({ ...state, policies: last });
  expect(rollout.policies).toBe(state.policies);
  await clock.advance(1);
  expect(rollout.policies).toBe(last);
});

test("a relabelled pod keeps its labels until the members for its new policy are known, and a new pod has its own", () => {
  const { rollout, state, learn } = open({ policies: listed(policy("cache", "web")) });
  const endpoints = [endpoint("cache"), endpoint("new", "10.1.0.3")];
  const apps = () => rollout.endpoints(endpoints).map(({ pod }) => (pod as Pod).labels["app"]);
  expect(apps()).toEqual(["db", "new"]);
  rollout.receive({ ...state, endpoints });
  expect(apps()).toEqual(["db", "new"]);
  learn();
  expect(apps()).toEqual(["cache", "new"]);
});

test("pods stay closed while the first policies of their cluster wait", () => {
  const { rollout, state } = open({ hasClusterPolicies: false });
  rollout.receive({ ...state, policies: listed(policy("db", "web")), hasClusterPolicies: true });
  expect(rollout.endpoints(state.endpoints)).toMatchObject([{ pod: "unknown" }]);
});

describe("among the operator and two tenants", () => {
  const names = ["op", "t1", "t2"];
  const networksWith = (stage: string) =>
    new Map(
      names.map((name, i) => {
        const labels = { ...(i > 0 && { [tenantLabel]: name }), stage: name === "t1" ? stage : "dev" };
        return [name, defineNetwork({ name, pools: [{ cidr: `10.${i}.0.0/16` }], labels }, 0)];
      }),
    );
  const endpoints = names.map((network, i) => ({ network, ips: [parseIp(`10.${i}.0.2`)], labels: {} }));
  const admitting = (network: string, app = "web", peer = {}) =>
    writtenPolicy(network, app, {
      ingress: [{ from: [{ ...peer, podSelector: { matchLabels: { app } } }] }],
    });
  const ofStage = (stage: string) => ({ namespaceSelector: { matchLabels: { stage } } });
  const op = admitting("op");
  const t1 = admitting("t1");
  const t2 = admitting("t2");

  function start(...policies: readonly NetworkPolicy[]) {
    const opened = open({ networks: networksWith("dev"), endpoints, policies: listed(...policies) });
    const { rollout, state, loads } = opened;
    return {
      ...opened,
      receive: (...all: readonly NetworkPolicy[]) => rollout.receive({ ...state, policies: listed(...all) }),
      inForce: () => new Set(rollout.policies?.all),
      delayed: () => endpoints.filter((each) => rollout.concerns(each)).map(({ network }) => network),
      switched: () => loads.map(({ owners }) => [...owners].map((owner) => owner ?? "op").sort()),
    };
  }

  test("a pending selector delays neither the change nor the container of another owner", () => {
    const { receive, learn, inForce, delayed, switched } = start();
    receive(t1);
    receive(t1, op);
    expect(delayed()).toEqual(["op", "t1"]);
    learn(op);
    expect([inForce(), delayed(), switched()]).toEqual([new Set([op]), ["t1"], [["op"]]]);
    learn();
    expect([inForce(), delayed(), switched()]).toEqual([new Set([op, t1]), [], [["op"], ["t1"]]]);
  });

  const closing = (network: string) => writtenPolicy(network, "out", { policyTypes: ["Egress"], egress: [] });

  test.for([
    [t1, closing("op")],
    [op, closing("t1")],
  ] as const)(
    "a restriction that moves to another owner's ingress leaves no gap: %#",
    ([ingress, egress]) => {
      const { receive, learn, inForce, switched } = start(egress);
      receive(egress, ingress);
      receive(ingress);
      expect(inForce()).toEqual(new Set([egress]));
      learn();
      expect([inForce(), switched()]).toEqual([new Set([ingress]), [["op", "t1"]]]);
    },
  );

  test("it also stays until the kernel has loaded its successor", async () => {
    const egress = closing("op");
    const { rollout, receive, learn, inForce, loads } = start(egress);
    learn();
    receive(egress, t1);
    receive(t1);
    expect(inForce()).toEqual(new Set([egress, t1]));
    loads[0]?.resolve();
    await rollout.loaded("op");
    expect(inForce()).toEqual(new Set([t1]));
  });

  test("the egress of a tenant does not wait for the ingress of another", () => {
    const egress = closing("t2");
    const { receive, inForce } = start(egress);
    receive(egress, t1);
    receive(t1);
    expect(inForce()).toEqual(new Set());
  });

  test("a change of two owners comes into force at once, with their earlier changes and by the earliest deadline", async () => {
    const { clock, receive, learn, inForce, switched } = start();
    const further = [admitting("op", "db"), admitting("t1", "db")];
    receive(t1);
    await clock.advance(policyChangeLimits.policyChangeWaitMs - 1);
    receive(t1, op);
    receive(t1, op, t2);
    receive(t1, op, t2, ...further);
    for (const each of [op, ...further]) learn(each);
    expect(inForce()).toEqual(new Set());
    await clock.advance(1);
    expect([inForce(), switched()]).toEqual([new Set([t1, op, ...further]), [["op", "t1"]]]);
  });

  test("a tenant's edits do not join a shared change that the kernel is loading", async () => {
    const { rollout, receive, learn, inForce, switched, loads } = start();
    learn();
    receive(op, t1);
    receive(op);
    receive(op, t2);
    expect(inForce()).toEqual(new Set([op, t1, t2]));
    loads[0]?.resolve();
    await rollout.loaded("t1");
    expect([inForce(), switched()]).toEqual([new Set([op, t2]), [["op", "t1"], ["t2"], ["t1"]]]);
  });

  test("new labels of a network are a change of all owners whose peers they change", () => {
    const policies = [admitting("op", "web", ofStage("prod")), admitting("t2", "web", ofStage("test"))];
    const { rollout, state, learn, switched } = start(...policies);
    learn();
    rollout.receive({ ...state, networks: networksWith("prod") });
    expect(switched()).toEqual([["op", "t1"]]);
  });

  test("a new policy does not admit a network by labels that it has lost", () => {
    const { rollout, state, learn, inForce, switched } = start();
    const forDev = admitting("op", "db", ofStage("dev"));
    const networks = networksWith("prod");
    rollout.receive({ ...state, policies: listed(t1) });
    rollout.receive({ ...state, policies: listed(t1), networks });
    rollout.receive({ ...state, policies: listed(t1, forDev), networks });
    learn(forDev);
    expect(inForce()).toEqual(new Set());
    learn();
    expect([inForce(), switched()]).toEqual([new Set([t1, forDev]), [["op", "t1"]]]);
  });

  test("a removed policy does not admit a network by labels that it gets later", () => {
    const { rollout, state, learn, receive, switched } = start(admitting("op", "db", ofStage("prod")));
    const networks = networksWith("prod");
    const stage = () => rollout.view({ ...emptyFabricView, networks }).networks.get("t1")?.labels?.["stage"];
    receive(op);
    rollout.receive({ ...state, policies: listed(op), networks });
    expect(stage()).toBe("dev");
    learn();
    expect([stage(), switched()]).toEqual(["prod", [["op", "t1"]]]);
  });
});
