/** The requests of a tenant neither wait for the machine of another tenant nor name it. */
import { expect, test, vi } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import { systemClock as clock } from "../../../base/clock/index.ts";
import { TenantView } from "../../../base/tenancy/index.ts";
import { Barrier } from "../../../daemon/server/barrier/barrier.ts";
import { db, fabric as flowFabric, view as flowView, tcp } from "../../../test/fakes/flow-logs.ts";
import { nodeRecord } from "../../../test/fixtures/api.ts";
import { tenantFabric } from "../../../test/fixtures/tenant-fabric.ts";
import { FlowCollector } from "../../flow-log/collector/flow-collector.ts";
import { endAt, nodeEnd } from "../../trace/ends.ts";
import type { NodeSources } from "../../trace/node-sources.ts";
import { tenantSources } from "../../trace/tenant-sources.ts";

const address = parseIp("192.0.2.77");

async function open() {
  const opened = await tenantFabric();
  const { fabric: identity, ...node } = nodeRecord("p1");
  const fabric = { ...(identity ?? expect.unreachable()), tenant: "physics", underlay: [address] };
  return { ...opened, addMachine: () => opened.writer.upsertNode({ ...node, address, fabric }) };
}

test("a tenant gets the same responses with and without the machine of another one", async () => {
  const { call, physics, genomics, addMachine } = await open();
  const publicKey = Buffer.alloc(32, 1).toString("base64");
  const peer = { name: "genomics-ann", network: "genomics", publicKey };
  const requests: readonly (readonly [string, string, unknown?])[] = [
    ["GET", `addresses/${address}`],
    ["GET", "containers"],
    ["GET", "containers?node=P1"],
    ["GET", "containers?node=p1&network=physics"],
    ["GET", "ipam"],
    ["GET", "tenants/genomics"],
    ["POST", "peers", peer],
    ["POST", "peers", { ...peer, via: "P1" }],
    ["POST", "plan", { declaration: { set: "genomics-a", peers: [{ ...peer, via: "p1" }] } }],
  ];
  const observe = () =>
    Promise.all(
      requests.map(
        async ([method, route, body]) => (await call(genomics, method, `/v1/heddle/${route}`, body)).text,
      ),
    );
  const alone = await observe();
  await addMachine();
  expect(await observe()).toEqual(alone);
  expect((await call(physics, "GET", `/v1/heddle/addresses/${address}`)).text).toContain('"p1"');
});

test("only its tenant and the operator wait for a machine that hangs or is down", async () => {
  const { registry, writer, store, addMachine } = await open();
  await addMachine();
  const sessions = { connectedNodes: () => [], viewsCaughtUp: async () => undefined } as never;
  const ending = new AbortController().signal;
  const barrier = new Barrier({ store: undefined, registry, clock, parts: [{ sessions }], ending });
  const wait = (tenant: string | undefined, timeoutMs: number, includesDown = false) =>
    barrier.wait({ timeoutMs, includesDown, tenant });
  const done = { complete: true, applied: 0, lagging: [], down: [] };
  expect(await wait("genomics", 20_000, true)).toMatchObject(done);
  expect(await wait("physics", 20_000)).toMatchObject({ down: ["p1"] });
  await writer.setLive("p1", (await store.grantLease(600_000)).id);
  expect(await wait("genomics", 20_000)).toMatchObject(done);
  for (const tenant of ["physics", undefined])
    await expect.poll(() => wait(tenant, 300)).toMatchObject({ complete: false, lagging: [{ node: "p1" }] });
});

test("flows ask only the machines that the tenant sees", async () => {
  const refuse = vi.fn(() => Promise.reject(new Error("no answer")));
  const { ask } = flowFabric({ "of-bank": refuse });
  expect((await ask({ tenant: "shop" })).unobserved).toEqual([]);
  await expect(ask({ tenant: "shop", filter: { node: "of-bank" } })).rejects.toThrow("has no node");
  expect(refuse).not.toHaveBeenCalled();
  for (const request of [{ tenant: "bank" }, {}])
    expect((await ask(request)).unobserved).toMatchObject([{ node: "of-bank" }]);
});

test("the end of a flow at the machine of another tenant is a bare address", async () => {
  const { h1, clock } = flowFabric();
  h1.refuse(tcp(db, "198.51.100.1"));
  const { networks } = flowView;
  const endFor = async (owner: string) => {
    const collector = new FlowCollector({
      clock,
      nodes: () => ["h1"],
      ownerOf: (node) => (node === "p1" ? owner : undefined),
      networks: async () => networks.values(),
      async ask(_, json) {
        const answer = JSON.parse(await h1.answers.flows(json));
        for (const flow of answer.flows) flow.to = { kind: "node", address, node: "p1" };
        return JSON.stringify(answer);
      },
    });
    const { flows } = await collector.collect({
      filter: {},
      limit: 9,
      mayReadService: () => true,
      tenant: "shop",
    });
    return flows[0]?.to;
  };
  expect(await endFor("bank")).toEqual({ kind: "outside", address });
  expect(await endFor("shop")).toEqual({ kind: "node", address, node: "p1" });
});

test("a trace knows the machine of another tenant neither by name nor by address", async () => {
  const { registry, addMachine } = await open();
  await addMachine();
  const view = { nodes: new Map([["p1", registry.node("p1")]]), networks: new Map(), prefixes: new Map() };
  const sources = { view: () => view, services: { byName: new Map() } } as unknown as NodeSources;
  const ends = (tenant: string) => {
    const seen = tenantSources(sources, new TenantView(tenant, registry.tenancy)).view();
    return [nodeEnd("p1", seen)?.kind, endAt(address, seen).kind];
  };
  expect(ends("genomics")).toEqual([undefined, "outside"]);
  expect(ends("physics")).toEqual(["node", "node"]);
});
