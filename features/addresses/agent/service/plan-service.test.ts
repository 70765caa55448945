/** From the instances of a service in several networks to the targets of its addresses, on a server and on a node. */
import { describe, expect, test } from "vitest";
import { parseIp } from "../../../../base/addr/index.ts";
import type { BalancedServiceItem } from "../../../../control/index.ts";
import type { ServiceAddress } from "../../../../overlay/index.ts";
import { balancedService, type ServiceInstance, wishOf } from "../../../../registry/index.ts";
import { dividedNetworks as reach } from "../../../../test/fixtures/divided-networks.ts";
import { planEntries } from "../public/plan.ts";
import { planService } from "./plan-service.ts";

const virtual = { "heddle-virtual": "true" };
const advertise = { "heddle-virtual-advertise": "true" };

function at(address: string, meta: object = {}, { zone = "here", status = "passing", further = "" } = {}) {
  const taggedAddresses = further ? { "heddle-ipv4-other": { address: further, port: 80 } } : {};
  const service = {
    name: "web",
    node: "n1",
    id: address,
    address,
    port: 80,
    meta,
    taggedAddresses,
    weights: { passing: 1 },
  };
  return {
    node: { fabric: { underlay: [], zone } },
    service,
    checks: [{ status }],
  } as unknown as ServiceInstance;
}

const ipsOf = ({ targets = [] }: Partial<ServiceAddress> = {}) =>
  targets.flatMap(({ addresses }) => addresses);

function planned(...instances: readonly ServiceInstance[]) {
  const {
    instances: healthy = [],
    prefersZone,
    ...facts
  } = balancedService(instances) ?? { isSticky: false };
  const item: BalancedServiceItem = {
    name: "web",
    addresses: [],
    ...facts,
    ...(prefersZone && { prefersZone }),
  };
  const { own, published } = planService(
    item,
    healthy.map((each) => ({ ...each, key: each.id })),
    reach,
    "here",
  );
  return {
    item,
    own,
    published,
    from: (name: string) => own.byNetwork?.find(({ network }) => network === name),
  };
}

/** Returns the instances of this node to which it passes outside clients. */
function local(item: BalancedServiceItem | undefined, ...instances: readonly ServiceInstance[]) {
  const [entry] = planEntries({
    owners: new Map([[parseIp("198.51.100.1"), "service/web"]]),
    registrations: { services: () => instances.map(({ service }) => service), checks: () => [] },
    offers: new Map(),
    underlay: [parseIp("192.0.2.1")],
    reach,
    itemOf: () => item,
  }).values();
  return entry?.kind === "service" ? ipsOf({ targets: entry.local }) : undefined;
}

describe("a service address", () => {
  test("leads a container to the instances that its network reaches, and a node to all", () => {
    const { own, from } = planned(at("10.1.0.1", virtual), at("10.2.0.1", virtual), at("192.0.2.7", virtual));
    expect(ipsOf(own)).toHaveLength(3);
    expect(ipsOf(from("physics"))).toEqual(["10.1.0.1", "192.0.2.7"]);
    expect(ipsOf(from("east"))).toEqual(["192.0.2.7"]);
    expect(from("vault")).toBeUndefined();
  });

  test("leads to a container of two networks at its address in the client's network", () => {
    const { own, from } = planned(at("10.1.0.1", virtual, { further: "10.2.0.1" }));
    expect([own, from("physics"), from("genomics")].map((each) => ipsOf(each))).toEqual([
      ["10.1.0.1"],
      ["10.1.0.1"],
      ["10.2.0.1"],
    ]);
  });

  test("costs nothing more in one network or in open ones, where one instance with the metadata is enough", () => {
    for (const [first = "", second = ""] of [
      ["10.1.0.1", "10.1.0.2"],
      ["10.4.0.1", "10.5.0.1"],
    ]) {
      const { own } = planned(at(first, virtual, { status: "critical" }), at(second));
      expect([own.byNetwork, ipsOf(own)]).toEqual([undefined, [second]]);
    }
  });

  test("does not lead to a network that is apart and has not asked", () => {
    expect(ipsOf(planned(at("10.1.0.1", virtual), at("10.2.0.1")).own)).toEqual(["10.1.0.1"]);
  });

  test("is sticky, and prefers the zone, only in the network that asks", () => {
    const meta = { ...virtual, "heddle-virtual-sticky": "true", "heddle-prefer": "zone" };
    const far = { zone: "far" };
    const { own, from } = planned(
      at("10.1.0.1", meta),
      at("10.1.0.2", {}, far),
      at("10.2.0.1", virtual),
      at("10.2.0.2", {}, far),
    );
    expect([from("physics")?.isSticky, ipsOf(from("physics"))]).toEqual([true, ["10.1.0.1"]]);
    expect([from("genomics")?.isSticky, ipsOf(from("genomics"))]).toEqual([false, ["10.2.0.1", "10.2.0.2"]]);
    expect(ipsOf(own)).toEqual(["10.1.0.1", "10.2.0.1", "10.2.0.2"]);
  });
});

describe("a public address", () => {
  const asking = at("10.4.0.1", advertise);
  const sibling = at("10.4.0.2");
  const others = [
    at("10.2.0.1", { ...virtual, "heddle-virtual-sticky": "true" }),
    at("10.5.0.1"),
    at("192.0.2.7"),
  ];

  test("leads only to the network that asks, also beside open networks and hosts", () => {
    const { item, published } = planned(asking, sibling, ...others);
    expect([published.isSticky, ipsOf(published)]).toEqual([false, ["10.4.0.1", "10.4.0.2"]]);
    expect(local(item, sibling, ...others)).toEqual(["10.4.0.2"]);
  });

  test("does not lead to an instance that the servers do not know yet, or after the last one that asked", () => {
    for (const item of [planned(asking).item, planned(...others).item, undefined]) {
      expect(local(item, ...others)).toEqual([]);
      expect(local(item, asking, ...others)).toEqual(["10.4.0.1"]);
    }
  });

  test("follows the node's own instances beside a server that does not say which ask", () => {
    const earlier = { name: "web", addresses: [], isSticky: false };
    expect(local(earlier, sibling)).toEqual(["10.4.0.2"]);
    expect(local(earlier, asking, ...others)).toEqual(["10.4.0.1"]);
  });

  test("is not chosen or spoiled by an instance that does not ask", () => {
    const wishing = at("fd00::1", { "heddle-virtual-advertise-address": "nonsense" });
    expect(wishOf([asking, wishing], [])).toEqual({ families: [4], wished: [] });
  });
});
