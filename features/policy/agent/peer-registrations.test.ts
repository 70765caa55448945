import { expect, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import { emptyFabricView as view } from "../../../daemon/agent/dataplane/fabric-view.ts";
import { groupIdsOf, type NetworkPolicy } from "../../../policy/index.ts";
import { evaluatedGroups, peerGroupService } from "../../../registry/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { policyChangeLimits } from "./limits.ts";
import { PeerRegistrations } from "./peer-registrations.ts";

const { formerSelectorMs, relabelOverlapMs } = policyChangeLimits;

function admitting(app: string): NetworkPolicy {
  const endpoints = [{ key: "app", operator: "In", values: [app] }] as const;
  return {
    network: "shop",
    name: app,
    endpoints: [],
    ingress: [{ peers: [{ kind: "endpoints", endpoints }], ports: [] }],
  };
}

const [a, b] = [admitting("a"), admitting("b")] as const;
const both = [a, b];

function open() {
  const clock = new ManualClock();
  let stored = Promise.withResolvers<number>();
  const client = { flushRegistrations: () => stored.promise, onState: () => () => undefined };
  const peers = new PeerRegistrations({ node: "n1", clock, client, onChange: () => undefined });
  const names = new Map(both.map((policy) => [peerGroupService(groupIdsOf(policy)[0] ?? ""), policy.name]));
  return {
    clock,
    peers,
    set(policies: readonly NetworkPolicy[], ...apps: readonly string[]) {
      const endpoints = apps.map((app) => ({ network: "shop", ips: [parseIp("10.1.0.2")], labels: { app } }));
      peers.set({ policies, endpoints, view });
    },
    published: () =>
      [...peers.records()].map(({ name }) => (name === evaluatedGroups.service ? "report" : names.get(name))),
    async acknowledge() {
      const { resolve } = stored;
      stored = Promise.withResolvers();
      resolve(1);
      await clock.advance(0);
    },
  };
}

test("the report follows the members, and is pending until a server has stored it", async () => {
  const { peers, set, published, acknowledge } = open();
  set([], "a");
  expect([published(), peers.pending()]).toEqual([[], undefined]);
  set(both, "a");
  expect(published()).toEqual(["a", "report"]);
  expect(peers.pending()).toContain("a server has yet to store");
  await acknowledge();
  expect(peers.pending()).toBeUndefined();
});

test("a selector keeps its members for a while after its policy has gone", async () => {
  const { clock, set, published } = open();
  set([a], "a");
  set([b], "a");
  expect(published()).toEqual(["a", "report"]);
  await clock.advance(formerSelectorMs);
  expect(published()).toEqual(["report"]);
});

test("a relabelled endpoint leaves its selector after a server has its new one, and a removed endpoint at once", async () => {
  const { clock, set, published, acknowledge } = open();
  set(both, "a");
  await acknowledge();
  set(both, "b");
  await clock.advance(10 * relabelOverlapMs);
  expect(published()).toEqual(["b", "a", "report"]);
  await acknowledge();
  await clock.advance(relabelOverlapMs);
  expect(published()).toEqual(["b", "report"]);
  set(both, "a");
  set(both);
  expect(published()).toEqual(["report"]);
});
