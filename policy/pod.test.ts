import { describe, expect, test } from "vitest";
import { parseIp } from "../base/addr/index.ts";
import { writtenPolicy } from "../test/fakes/random-policies.ts";
import { allows, type PolicyEnd } from "./allows.ts";
import { policyWords } from "./describe-policy.ts";
import type { Labels } from "./label-selector.ts";
import { nodesNetwork } from "./network-policy.ts";
import type { PodPort } from "./pod.ts";

let lastHost = 0;
const nextIp = () => parseIp(`10.0.0.${++lastHost}`);

function pod(
  scope: string,
  app: string,
  namespaceLabels: Labels = {},
  namedPorts: readonly PodPort[] = [],
): PolicyEnd {
  const [cluster = "", namespace = ""] = scope.split(":");
  const described = { cluster, namespace, name: app, labels: { app }, namespaceLabels, namedPorts };
  return { ip: nextIp(), network: "pods", labels: { K8S_POD_NAMESPACE: namespace }, pod: described };
}

const web = { matchLabels: { app: "web" } };
const posing = { "heddle.io/cluster": "prod", "heddle.io/network": "default", "heddle.io/nodes": "true" };
const clients: Readonly<Record<string, PolicyEnd>> = {
  pod: pod("prod:default", "web", { team: "a" }),
  neighbour: pod("prod:shop", "web", { ...posing, "kubernetes.io/metadata.name": "default" }),
  foreign: pod("test:default", "web", { ...posing, team: "a" }),
  container: {
    ip: nextIp(),
    network: "default",
    networkLabels: { team: "a" },
    labels: { ...posing, app: "web", K8S_POD_NAMESPACE: "default" },
  },
  node: { ip: nextIp(), network: nodesNetwork.name, networkLabels: nodesNetwork.labels, labels: {} },
  outside: { ip: nextIp() },
};
const databases = {
  "prod:default": pod("prod:default", "db"),
  default: { ip: nextIp(), network: "default", labels: { app: "db" } },
};
const inside = (matchLabels: Labels, podSelector?: object) => ({
  namespaceSelector: { matchLabels },
  podSelector,
});

describe.each(["ingress", "egress"] as const)("an %s rule", (direction) => {
  test.each([
    ["prod:default", { podSelector: web }, "pod"],
    ["prod:default", inside({}), "pod neighbour"],
    ["prod:default", inside({ team: "a" }), "pod"],
    ["prod:default", inside({ "kubernetes.io/metadata.name": "default" }), "pod"],
    ["prod:default", inside({ "heddle.io/cluster": "prod" }), "pod neighbour"],
    ["prod:default", inside({ "heddle.io/cluster": "test" }, web), "foreign"],
    ["prod:default", inside({ "heddle.io/network": "default" }, web), "container"],
    ["prod:default", inside({ "heddle.io/network": "pods" }, web), ""],
    ["prod:default", inside({ "heddle.io/nodes": "true" }), "node"],
    ["default", { podSelector: web }, "container"],
    ["default", inside({}, web), "container"],
    ["default", inside({}), "pod neighbour foreign container"],
    ["default", inside({ "heddle.io/cluster": "prod" }, web), "pod neighbour"],
    ["default", inside({ "heddle.io/cluster": "prod", team: "a" }), "pod"],
  ] as const)("in %s with the peer %j admits: %s", (scope, peer, admitted) => {
    const rules = direction === "ingress" ? [{ from: [peer] }] : [{ to: [peer] }];
    const policy = writtenPolicy(scope, "db", {
      podSelector: { matchLabels: { app: "db" } },
      [direction]: rules,
    });
    const names = Object.entries(clients).flatMap(([name, client]) => {
      const [from, to] = direction === "ingress" ? [client, databases[scope]] : [databases[scope], client];
      return allows([policy], { from, to, protocol: "tcp", port: 80 }) ? [name] : [];
    });
    expect(names.join(" ")).toBe(admitted);
  });
});

const reaches = (
  policies: Parameters<typeof allows>[0],
  to: PolicyEnd,
  port = 80,
  from = clients["pod"] as PolicyEnd,
) => allows(policies, { from, to, protocol: "tcp", port });

test("the namespace default is not the network default, nor a namespace of another cluster", () => {
  const closed = (scope: string) =>
    Object.entries(databases).flatMap(([name, to]) =>
      reaches([writtenPolicy(scope, "p", {})], to) ? [] : [name],
    );
  expect(closed("default")).toEqual(["default"]);
  expect(closed("prod:default")).toEqual(["prod:default"]);
  expect(closed("test:default")).toEqual([]);
});

test("a policy of the pods' network still selects them by their CNI labels, and adds to those of Kubernetes", () => {
  const podSelector = { matchLabels: { K8S_POD_NAMESPACE: "default" } };
  const stored = writtenPolicy("pods", "p", { podSelector, ingress: [{ ports: [{ port: 80 }] }] });
  const own = writtenPolicy("prod:default", "p", { ingress: [{ ports: [{ port: 81 }] }] });
  const open = (...policies: (typeof own)[]) =>
    [80, 81, 82].filter((port) => reaches(policies, databases["prod:default"], port));
  expect([open(stored), open(own), open(stored, own)]).toEqual([[80], [81], [80, 81]]);
});

test.each([
  ["ingress", { ingress: [{ ports: [{ port: "http" }] }] }],
  ["egress without peers", { policyTypes: ["Egress"], egress: [{ ports: [{ port: "http" }] }] }],
  [
    "egress to a block",
    {
      policyTypes: ["Egress"],
      egress: [{ to: [{ ipBlock: { cidr: "10.0.0.0/8" } }], ports: [{ port: "http" }] }],
    },
  ],
])("a named port of %s is that of the destination, with its protocol", (_, spec) => {
  const serving = (protocol: "tcp" | "udp", port: number) =>
    pod("prod:default", "db", {}, [{ name: "http", protocol, port }]);
  const policies = [writtenPolicy("prod:default", "p", spec), writtenPolicy("default", "p", spec)];
  const open = (to: PolicyEnd) =>
    [80, 8080].filter((port) => reaches(policies, to, port, serving("tcp", 80)));
  const destinations = [serving("tcp", 80), serving("tcp", 8080), serving("udp", 80), databases.default];
  expect(destinations.map(open)).toEqual([[80], [8080], [], []]);
});

test("a pod that is not known is closed in both directions", () => {
  const unknown = { ip: nextIp(), network: "pods", pod: "unknown" } as const;
  expect([reaches([], unknown), reaches([], databases.default, 80, unknown)]).toEqual([false, false]);
});

test.each([
  ["prod:shop", { podSelector: web }, "pods with app=web in namespace shop of cluster prod"],
  ["prod:shop", inside({}), "all pods in all namespaces of cluster prod"],
  ["prod:shop", inside({ "heddle.io/network": "lab" }, web), "containers with app=web in network lab"],
  [
    "lab",
    inside({ "heddle.io/cluster": "prod", team: "a" }),
    "all pods in namespaces with team=a of cluster prod",
  ],
])("in %s, the peer %j reads %s", (scope, peer, words) => {
  const policy = writtenPolicy(scope, "p", { ingress: [{ from: [peer], ports: [{ port: "http" }] }] });
  expect(policyWords(policy).ingress).toEqual([`allows the pod's TCP port "http" from ${words}`]);
});
