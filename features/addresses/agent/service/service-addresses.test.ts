/** From the view of service addresses to the balancer, and what a host that uses their range itself does. */

import { expect, test, vi } from "vitest";
import { parseCidr, parseIp } from "../../../../base/addr/index.ts";
import { Listeners } from "../../../../base/listeners/index.ts";
import type { ViewChange, ViewHandle } from "../../../../control/index.ts";
import type { SharedRange } from "../../../../host/index.ts";
import { type MeshPath, type RemoteNode, wireguardLimits } from "../../../../overlay/index.ts";
import { type NetworkPolicy, policyOf, policyShape } from "../../../../policy/index.ts";
import type { NodeRecord } from "../../../../registry/index.ts";
import { ManualClock } from "../../../../test/fakes/manual-clock.ts";
import type { BalancerDesired } from "../../kernel/service/balancer.ts";
import { ServiceAddresses } from "./service-addresses.ts";
import { UnreachableNodes } from "./unreachable-nodes.ts";

const range = parseCidr("240.72.0.0/16");
const address = parseIp("240.72.0.9");
const self = { underlay: [parseIp("192.168.0.1")], fabric: [parseIp("10.1.0.9")] } as never;

function node() {
  const clock = new ManualClock();
  const items = new Map<string, unknown>();
  let tell: (change: ViewChange) => void = () => undefined;
  const view = {
    items,
    ready: true,
    onChange: (listener: typeof tell) => {
      tell = listener;
      return () => undefined;
    },
  } as unknown as ViewHandle;
  const set = vi.fn<(desired: BalancerDesired) => void>();
  const onRanges = vi.fn();
  const status = { services: 1, problem: undefined };
  const paths: MeshPath[] = [];
  const unreachable = new UnreachableNodes({
    wireguard: { spansNetworks: true, paths },
    view: () => ({ nodes: new Map([["n2", { fabric: { wireguard: { port: 51873 } } } as NodeRecord]]) }),
    clock,
  });
  const hostRanges = new Listeners<[readonly SharedRange[]]>();
  const policyChanges = new Listeners();
  const policies: NetworkPolicy[] = [];
  const addPolicy = (policy: NetworkPolicy) => {
    policies.push(policy);
    policyChanges.notify();
  };
  const services = new ServiceAddresses({
    hostRanges: { onChange: (listener) => hostRanges.add(listener) },
    policies: { all: policies, onChange: (listener) => policyChanges.add(listener) },
    unreachable,
    own: { instances: () => undefined, onChange: () => () => undefined },
    node: { name: "n1", zone: "east" },
    view,
    balancer: { set, status },
    onRanges,
  });
  services.placeAt({ networks: [], self, remotes: [] });
  const change = (puts: Readonly<Record<string, unknown>>, deletes: readonly string[] = []) =>
    tell({ puts: new Map(Object.entries(puts)), deletes });
  return {
    hostRanges,
    addPolicy,
    services,
    clock,
    paths,
    set,
    onRanges,
    change,
    last: () => set.mock.lastCall?.[0],
  };
}

const instance = (ip: string) => ({ addresses: [parseIp(ip)], ports: [[80, 8080]], weight: 1 });
const web = {
  ranges: [range],
  "service/web": { name: "web", addresses: [address], isSticky: false },
  "instance/web/n2/b": instance("10.1.0.2"),
  "instance/web/n1/a": instance("10.1.0.1"),
};

test("a service has its instances in the same order on every node, and loses those that disappear", () => {
  const { change, last, onRanges, services } = node();
  change(web);
  expect(onRanges).toHaveBeenCalledOnce();
  expect(services.ranges).toEqual([range]);
  const keys = () =>
    last()
      ?.services.get("web")
      ?.targets.map(({ key }) => key);
  expect(keys()).toEqual(["instance/web/n1/a", "instance/web/n2/b"]);
  change({}, ["instance/web/n1/a"]);
  expect(keys()).toEqual(["instance/web/n2/b"]);
  change({}, ["instance/web/n2/b", "service/web", "ranges"]);
  expect(last()).toMatchObject({ ranges: [], services: new Map() });
  expect(services.components()).toEqual([]);
});

test("other services keep their objects, so that they are not computed again", () => {
  const { change, last } = node();
  change({ ...web, "service/db": web["service/web"] });
  const before = last()?.services.get("db");
  change({ "instance/web/n3/c": instance("10.1.0.3") });
  expect(last()?.services.get("db")).toBe(before);
});

test("a host that uses a part of the range itself does not balance it, and reports this", () => {
  const { change, last, services, hostRanges } = node();
  change(web);
  const use = "the route to 240.72.8.0/24";
  const part = { cidr: parseCidr("240.72.8.0/24"), kind: "route", use, pool: range } as const;
  hostRanges.notify([{ ...part, network: "service addresses" }]);
  expect(last()?.ranges).toEqual([]);
  expect(services.components()).toMatchObject([{ state: "degraded", summary: expect.stringContaining(use) }]);
  expect(services.failing()).toEqual(["web"]);
  hostRanges.notify([]);
  expect(services.failing()).toEqual([]);
  expect(last()?.ranges).toEqual([range]);
});

test("an instance at the private address of a node in another network is left out, until WireGuard reaches that address", async () => {
  const { change, last, services, paths, clock } = node();
  change({ ...web, "instance/web/n2/host": instance("192.168.0.2") });
  const far = { name: "n2", underlay: [parseIp("192.168.0.2")], tunnel: { avoidsVxlan: true } };
  const reached = () =>
    last()
      ?.services.get("web")
      ?.targets.flatMap(({ addresses }) => addresses);
  services.placeAt({ networks: [], self, remotes: [far as unknown as RemoteNode] });
  expect(reached()).toEqual(["10.1.0.1", "10.1.0.2"]);
  expect(services.failing()).toEqual(["web"]);
  expect(services.components()).toMatchObject([
    { state: "degraded", summary: expect.stringContaining("web on n2") },
    { name: "private addresses", state: "ok", summary: expect.stringContaining("n2") },
  ]);

  paths.push({ node: "n2", wireguard: { endpoint: "192.168.0.2:51873" } } as MeshPath);
  await clock.advance(wireguardLimits.intervalMs);
  expect(reached()).toEqual(["10.1.0.1", "10.1.0.2", "192.168.0.2"]);
  expect(services.components()).toMatchObject([{ state: "ok" }]);
});

test.each([
  ["the whole network", { podSelector: {} }, ["10.1.0.0/16"]],
  ["a label", { podSelector: { matchLabels: { app: "shop" } } }, []],
  ["nodes", { namespaceSelector: { matchLabels: { "heddle.io/nodes": "true" } } }, ["10.1.0.0/16"]],
  ["a block with the node's source", { ipBlock: { cidr: "10.0.0.0/8" } }, ["10.1.0.0/16"]],
  ["another block", { ipBlock: { cidr: "192.168.0.0/24" } }, []],
  ["every address", { ipBlock: { cidr: "0.0.0.0/0" } }, []],
])("a policy that admits %s decides whether outside clients keep their address", (_peer, from, guarded) => {
  const { last, services, addPolicy } = node();
  const shop = { name: "shop", pools: [parseCidr("10.1.0.0/16")] };
  services.placeAt({ networks: [shop as never], self, remotes: [] });
  const manifest = policyShape.parse({
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: "web", namespace: "shop" },
    spec: { podSelector: {}, policyTypes: ["Ingress"], ingress: [{ from: [from] }] },
  });
  addPolicy(policyOf(manifest));
  expect(last()?.guarded).toEqual(guarded);
});

test("a service that prefers the zone leaves it only for a port or a family that the zone lacks", () => {
  const { change, last } = node();
  const targets = () => last()?.services.get("web")?.targets;
  const far = { ...instance("10.1.0.2"), zone: "west" };
  change({
    ...web,
    "service/web": { ...web["service/web"], prefersZone: true },
    "instance/web/n1/a": { ...instance("10.1.0.1"), zone: "east" },
    "instance/web/n2/b": far,
  });
  expect(targets()).toMatchObject([{ addresses: ["10.1.0.1"] }]);
  change({ "instance/web/n2/b": { ...far, addresses: ["10.1.0.2", "fd00::2"] } });
  expect(targets()).toMatchObject([{ addresses: ["10.1.0.1"] }, { addresses: ["fd00::2"] }]);
  change({ "instance/web/n2/b": { ...far, ports: [...far.ports, [443, 8443]] } });
  expect(targets()).toMatchObject([{ ports: [[80, 8080]] }, { ports: [[443, 8443]] }]);
  change({ "instance/web/n2/b": far }, ["instance/web/n1/a"]);
  expect(targets()).toMatchObject([far]);
});
