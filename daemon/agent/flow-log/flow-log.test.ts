/** The flow logs of two nodes behind one collector, with scripted traffic. test/long/flow-log.test.ts has real packets. */
import { describe, expect, test } from "vitest";
import type { FlowsRequest } from "../../../api/index.ts";
import { type Ip, parseCidr, parseIp } from "../../../base/addr/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import type { Connection, NftCounts, TrackedConnection } from "../../../kernel/index.ts";
import { fixedRefusals, type PublishedPort, unsampledAuditMark } from "../../../overlay/index.ts";
import type { NetworkPolicy } from "../../../policy/index.ts";
import type { ServiceRecord } from "../../../registry/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { FlowCollector } from "../../process/flows/flow-collector.ts";
import { flowLogLimits } from "../../process/flows/limits.ts";
import { answerByKind } from "../connection/questions.ts";
import { emptyFabricView, type FabricView } from "../dataplane/fabric-view.ts";
import { ContainerHistory, type Holder } from "./container-history.ts";
import { FlowLog } from "./flow-log.ts";

const [db, web, guest] = ["10.1.1.2", "10.1.2.2", "10.1.2.3"].map(parseIp) as [Ip, Ip, Ip];
const dbPolicy: NetworkPolicy = { name: "db", network: "shop", endpoints: [], ingress: [] };
const labels = { app: "shop", "config-hash": "4f2a9c1be07d" };
const nodeAddresses: Readonly<Record<string, string>> = { h1: "10.1.1.0", h2: "10.1.2.0" };
const policyMark = 7;
const auditMarks = { ingress: 8, egress: 9 };
const [forgedMark = 0] =
  fixedRefusals()
    .entries()
    .find(([, { rule }]) => rule === "source:forged") ?? [];
const view = {
  ...emptyFabricView,
  nodes: new Map(
    [1, 2].map((n) => [`h${n}`, { name: `h${n}`, address: `192.0.2.${n}`, fabric: { underlay: [] } }]),
  ),
  prefixes: new Map([1, 2].map((n) => [`h${n}`, [{ network: "shop", cidr: parseCidr(`10.1.${n}.0/24`) }]])),
} as unknown as FabricView;

function tcp(
  source: string,
  destination: string,
  destinationPort = 80,
  sourcePort = 40_000,
): TrackedConnection {
  const ends = { source: parseIp(source), sourcePort, destination: parseIp(destination), destinationPort };
  return { protocol: "tcp", ...ends, id: sourcePort, isReplied: true, isOpen: true, idleMs: 0 };
}

function nodeOf(node: string, clock: ManualClock, names: Readonly<Record<string, string>>) {
  const holders = new Map<string, Holder>(
    Object.entries(names).map(([ip, name]) => [ip, { name, sinceMs: 0 }]),
  );
  const state = {
    holders,
    containers: new ContainerHistory(clock, (ip) => holders.get(ip)),
    tracked: [] as TrackedConnection[],
    policies: [] as NetworkPolicy[],
    published: [] as PublishedPort[],
    hostAddresses: [] as Ip[],
    lookups: new Map<string, readonly string[]>(),
    counts: undefined as NftCounts | undefined,
    report: undefined as ((connection: TrackedConnection) => void) | undefined,
  };
  const endpoints = () => [...holders.keys()].map((ip) => ({ network: "shop", ips: [parseIp(ip)], labels }));
  const log = new FlowLog({
    node,
    clock,
    view: () => view,
    holderOf: (ip) => (holders.has(ip) ? "container" : ip === nodeAddresses[node] ? "node" : undefined),
    problem: () => undefined,
    hostAddresses: async () => state.hostAddresses,
    namesOf: (container, destination) => state.lookups.get(`${container} ${destination}`) ?? [],
    traffic: {
      async *connections() {
        yield state.tracked;
      },
      findConnection: () => undefined,
      followConnections(report, _lost, signal) {
        state.report = report;
        signal.addEventListener("abort", () => Object.assign(state, { report: undefined }));
      },
      followPacketLog: () => undefined,
      nftCounts: (family, table) =>
        family === "inet" && table === "heddle_policy" ? state.counts : undefined,
    },
    policies: {
      all: state.policies,
      refusals: new Map([
        [policyMark, { direction: "ingress", policies: ["shop/db"] }],
        [auditMarks.ingress, { direction: "ingress", policies: ["shop/db"], isAudit: true }],
        [auditMarks.egress, { direction: "egress", policies: ["shop/web"], isAudit: true }],
      ]),
      facts: () => ({
        policies: state.policies,
        endpoints: endpoints(),
        remoteMembers: () => [],
        problem: undefined,
      }),
    },
    knowledge: () => ({
      ...state,
      ownAddresses: [],
      services: [{ name: "postgres", address: db, port: 80 } as unknown as ServiceRecord],
      serviceAddresses: new Map(),
    }),
  });
  const refuse = (connection: Connection, mark = policyMark) =>
    log.refused({ connection, mark, linkIndex: 4 });
  const answers = {
    flows: (json: string) => log.answerFlows(json),
    "flow-ends": async (json: string) => log.answerEnds(json),
  };
  return Object.assign(state, { log, refuse, answers });
}

function fabric(others: Readonly<Record<string, (json: string) => Promise<string>>> = {}) {
  const clock = new ManualClock();
  const h1 = nodeOf("h1", clock, { [db]: "db-1" });
  const h2 = nodeOf("h2", clock, { [web]: "shop/web-1", [guest]: "guest-1" });
  const collector = new FlowCollector({
    clock,
    nodes: () => ["h1", "h2", ...Object.keys(others)],
    ask: (node, json) => others[node]?.(json) ?? answerByKind([node === "h1" ? h1 : h2], json),
  });
  const ask = (request: Partial<FlowsRequest> = {}) =>
    collector.collect({ filter: {}, limit: 100, mayReadService: () => true, ...request });
  const flows = async (request?: Partial<FlowsRequest>) => (await ask(request)).flows;
  return { clock, h1, h2, ask, flows };
}

test("connections that both nodes track are one flow, with the names of both ends", async () => {
  const { h1, h2, flows } = fabric();
  for (const { tracked } of [h1, h2])
    tracked.push(tcp(web, db), { ...tcp(web, db, 80, 40_001), isOpen: false });
  expect(await flows()).toMatchObject([
    {
      node: "h1",
      count: 2,
      open: 1,
      from: { container: "shop/web-1" },
      to: { container: "db-1", service: "postgres" },
    },
  ]);
});

test("the path probes of another node are not shown as flows of its container", async () => {
  const { h1, flows } = fabric();
  h1.tracked.push({ ...tcp(web, "10.1.1.0", 7272, 7273), protocol: "udp" }, tcp(web, "10.1.1.0", 22));
  expect(await flows()).toMatchObject([{ port: 22 }]);
});

test.each([
  [{ from: "web-1" }, 1],
  [{ from: "10.1.2.0/24" }, 3],
  [{ to: "postgres" }, 2],
  [{ to: "h1" }, 0],
  [{ node: "h1" }, 2],
  [{ port: 443 }, 1],
  [{ policy: "db" }, 1],
  [{ network: "other" }, 0],
  [{ verdict: "allowed" }, 2],
] as const)("the filter %j leaves %i of three flows", async (filter, count) => {
  const { h1, h2, flows } = fabric();
  h1.tracked.push(tcp(web, db));
  h1.refuse(tcp(guest, db));
  h2.tracked.push(tcp(guest, "198.51.100.1", 443), tcp("192.0.2.2", "192.0.2.1", 8502));
  expect(await flows({ filter })).toHaveLength(count);
});

test("a token neither sees nor finds the services that it may not read", async () => {
  const { h1, flows } = fabric();
  h1.refuse(tcp(guest, db));
  const mayReadService = () => false;
  expect(JSON.stringify(await flows({ mayReadService }))).toMatch(/^(?!.*postgres).*db-1/);
  expect(await flows({ mayReadService, filter: { to: "postgres" } })).toEqual([]);
});

test("a connection to a published port of another node is left to that node", async () => {
  const { h1, h2, flows } = fabric();
  h1.published.push({ protocol: "tcp", hostPort: 8080, ip: db, port: 80 });
  h2.tracked.push(tcp(web, "192.0.2.1", 8080), tcp(web, "192.0.2.1", 22));
  expect(await flows()).toMatchObject([{ port: 22, to: { kind: "node", node: "h1" } }]);
});

test("after a new policy, only a connection with replies still counts as allowed", async () => {
  const { h1, flows } = fabric();
  h1.policies.push(dbPolicy);
  h1.tracked.push(tcp(web, db), { ...tcp(guest, db), isReplied: false });
  expect(await flows()).toMatchObject([
    { from: { address: web }, reason: "opened before the current policies" },
  ]);
});

test("a health check from another address of the host needs no rule", async () => {
  const { h1, flows } = fabric();
  h1.policies.push(dbPolicy);
  h1.hostAddresses.push(parseIp("192.0.2.101"));
  h1.tracked.push(tcp("192.0.2.101", db));
  const [flow] = await flows();
  expect(flow?.from).toEqual({ kind: "node", address: "192.0.2.101", node: "h1" });
  expect(flow).not.toHaveProperty("reason");
});

test("a destination has the names that its client looked up, and a rule by name decides", async () => {
  const { h1, h2, flows } = fabric();
  const egress = [
    { peers: [{ kind: "names", patterns: ["*.example.org"] } as const], ports: [] },
    { peers: [], ports: [{ protocol: "tcp", first: 80, last: 80 } as const] },
  ];
  h2.policies.push({ name: "web", network: "shop", endpoints: [], egress });
  h2.lookups.set(`${web} 198.51.100.1`, ["api.example.org"]).set(`${web} ${db}`, ["db.corp.example"]);
  h2.tracked.push(tcp(web, "198.51.100.1", 443));
  h1.tracked.push(tcp(web, db));
  expect(await flows({ filter: { to: "API.example.org." } })).toMatchObject([
    { to: { kind: "outside", names: ["api.example.org"] }, policy: "shop/web" },
  ]);
  expect(await flows({ filter: { to: "db-1" } })).toMatchObject([{ to: { names: ["db.corp.example"] } }]);
});

test("invented DNS names displace none of the container's refused connections", async () => {
  const { clock, h2, flows } = fabric();
  h2.refuse(tcp(web, "198.51.100.1"));
  await clock.advance(1);
  for (let i = 0; i <= flowLogLimits.flowsKeptMax; i++)
    h2.log.refusedQuery({ container: web, name: `n${i}.example`, policies: ["shop/web"], isAudit: false });
  expect(await flows({ limit: 2 })).toMatchObject([
    { port: 80 },
    { verdict: "refused", rule: "dns", query: "n2048.example", policy: "shop/web", to: { kind: "node" } },
  ]);
});

describe("a flow that audit policies would refuse", () => {
  test("is one allowed flow with the policies of both ends, also after conntrack has forgotten it", async () => {
    const { clock, h1, h2, flows } = fabric();
    h1.tracked.push(tcp(web, db), tcp(guest, db));
    h2.refuse(tcp(web, db), auditMarks.egress);
    h1.refuse(tcp(web, db), auditMarks.ingress);
    const audit = { policies: ["shop/db", "shop/web"], rules: ["egress", "ingress"] };
    const audited = { verdict: "allowed", from: { address: web }, count: 1, audit };
    expect(await flows({ filter: { from: "web-1" } })).toMatchObject([{ ...audited, open: 1 }]);
    expect(await flows({ filter: { verdict: "refused" } })).toEqual([]);
    h1.tracked.shift();
    await clock.advance(flowLogLimits.refusalKeepMs - 1);
    expect(await flows({ filter: { policy: "web" } })).toHaveLength(1);
    expect(await flows({ filter: { audit: true } })).toMatchObject([audited]);
  });

  test("stays apart from a later connection that the corrected policy allows", async () => {
    const { clock, h1, flows } = fabric();
    h1.refuse(tcp(web, db), auditMarks.ingress);
    await clock.advance(60_000);
    h1.tracked.push(tcp(web, db, 80, 40_001));
    expect((await flows()).map(({ audit }) => audit?.rules)).toEqual([["ingress"], undefined]);
  });

  test("shows as refused only, if the destination refused it", async () => {
    const { h1, h2, flows } = fabric();
    h2.refuse(tcp(web, db), auditMarks.egress);
    h1.refuse(tcp(web, db));
    expect(await flows()).toMatchObject([{ verdict: "refused" }]);
    expect(await flows({ filter: { audit: true } })).toEqual([]);
  });

  test("and that got no sample is reported as missing for an hour", async () => {
    const { clock, h1, ask } = fabric();
    const incomplete = async () => (await ask({ filter: { audit: true } })).incomplete;
    h1.counts = { tableHandle: 1, packets: new Map([[auditMarks.ingress, 500]]) };
    expect(await incomplete()).toEqual([]);
    h1.counts = { tableHandle: 1, packets: new Map([[unsampledAuditMark, 1]]) };
    expect(await incomplete()).toEqual([{ node: "h1", reason: expect.stringContaining("missing") }]);
    await clock.advance(flowLogLimits.refusalKeepMs + 1);
    expect(await incomplete()).toEqual([]);
  });

  test("is neither reported to release 0.4.0 nor counted as refused", async () => {
    const { h1, ask } = fabric();
    h1.policies.push(dbPolicy);
    h1.counts = { tableHandle: 1, packets: new Map([[auditMarks.ingress, 1]]) };
    h1.refuse(tcp(web, db), auditMarks.ingress);
    const answer = await h1.answers.flows(JSON.stringify({ kind: "flows", filter: {}, limit: 100 }));
    expect(JSON.parse(answer)).toMatchObject({ flows: [], refusals: [] });
    expect((await ask()).audits).toEqual([{ policy: "shop/db", rule: "ingress", packets: 1 }]);
  });
});

test("a node reports stable labels, also of an ended container, and only to a token that may read the node", async () => {
  const { h1, ask } = fabric();
  h1.containers.end([db], { network: "shop", labels });
  h1.holders.delete(db);
  expect(await ask()).not.toHaveProperty("containers");
  expect(await ask({ labels: { keys: [], mayRead: (node) => node === "h1" } })).toMatchObject({
    containers: [
      {
        name: "db-1",
        addresses: [db],
        labels: expect.not.objectContaining(labels),
        identity: ["app"],
        hasEnded: true,
      },
    ],
    incomplete: [{ node: "h2", reason: "labels are missing: the token lacks node:read" }],
  });
});

test("a flow keeps the name of its container when another one gets the address", async () => {
  const { clock, h1, h2, flows } = fabric();
  h1.refuse(tcp(guest, db, 1));
  h2.containers.end([guest]);
  await clock.advance(60_000);
  h2.holders.set(guest, { name: "next", sinceMs: clock.wallMs() });
  h1.refuse(tcp(guest, db, 2));
  expect((await flows()).map(({ from }) => from.container)).toEqual(["guest-1", "next"]);
  await clock.advance(flowLogLimits.refusalKeepMs - 1);
  expect(await flows()).toHaveLength(1);
});

test("a port scan and forged sources displace only their own flows", async () => {
  const { clock, h1, ask } = fabric();
  h1.refuse(tcp(web, db));
  await clock.advance(1);
  for (let i = 1; i <= flowLogLimits.flowsKeptMax; i++) {
    h1.refuse(tcp(guest, db, i));
    h1.refuse(tcp(`10.1.${i >> 8}.${i & 255}`, db), forgedMark);
  }
  const { flows, omitted } = await ask({ limit: 3 });
  expect(flows.map(({ from }) => from.address)).toEqual([web, guest, "10.1.8.0"]);
  expect(omitted).toBeLessThan(flowLogLimits.flowsKeptMax);
});

test("a filter finds one allowed flow among more than a node keeps", async () => {
  const { h1, ask } = fabric();
  for (let port = 1; port < 3 * flowLogLimits.flowsKeptMax; port++) h1.tracked.push(tcp(web, db, port));
  expect(await ask({ filter: { port: 5 } })).toMatchObject({ flows: [{ port: 5 }], omitted: 0 });
});

test("the counts continue when the table is replaced, and end with their policy", async () => {
  const { clock, h1, ask } = fabric();
  h1.policies.push(dbPolicy);
  h1.counts = { tableHandle: 1, packets: new Map([[policyMark, 5]]) };
  h1.refuse(tcp(guest, db));
  await clock.advance(flowLogLimits.countDelayMs);
  h1.counts = { tableHandle: 2, packets: new Map([[policyMark, 7]]) };
  for (const _ of [1, 2])
    expect((await ask({ limit: 0 })).refusals).toEqual([{ policy: "shop/db", rule: "ingress", packets: 12 }]);
  h1.policies.pop();
  expect((await ask({ limit: 0 })).refusals).toEqual([]);
});

describe("a follower", () => {
  test("gets each connection once, and the same ones again for a repeated cursor", async () => {
    const { h1, ask } = fabric();
    h1.tracked.push(tcp(web, db));
    const first = await ask({ follow: "start" });
    h1.report?.(tcp(web, db));
    h1.report?.(tcp(web, db, 81, 40_001));
    h1.refuse(tcp(guest, db));
    const second = await ask({ follow: first.cursor });
    expect([first, second].map(({ flows }) => flows.map(({ port }) => port))).toEqual([[80], [81, 80]]);
    h1.refuse(tcp(guest, db));
    expect(await ask({ follow: first.cursor })).toEqual(second);
    expect((await ask({ follow: second.cursor })).flows).toEqual([]);
  });

  test("makes the node read new connections only while it asks for allowed ones", async () => {
    const { clock, h1, ask } = fabric();
    await ask();
    await ask({ follow: "start", filter: { verdict: "refused" } });
    expect(h1.report).toBeUndefined();
    const { cursor } = await ask({ follow: "start", limit: 0 });
    expect(h1.report).toBeDefined();
    await clock.advance(flowLogLimits.followerIdleMs);
    expect(h1.report).toBeUndefined();
    expect((await ask({ follow: cursor })).incomplete).toContainEqual({
      node: "h1",
      reason: expect.stringContaining("missing"),
    });
  });

  test("is refused beyond the limit", async () => {
    const { ask } = fabric();
    for (let i = 0; i < flowLogLimits.followersMax; i++) await ask({ follow: "start" });
    expect((await ask({ follow: "start" })).unobserved[0]?.reason).toContain("followersMax");
  });
});

test("nodes that hang or are older are named, and a busy one is asked again", async () => {
  const empty = JSON.stringify({ flows: [], omitted: 0, refusals: [], gaps: [] });
  const busy = [new FabricError("CONTROL_LIMIT", "busy", { details: { limit: "questionsMax" } })];
  const { clock, ask } = fabric({
    busy: async () => (busy.length > 0 ? Promise.reject(busy.pop()) : empty),
    hanging: () => new Promise(() => undefined),
    older: (json) => answerByKind([], json),
  });
  const answer = ask();
  await clock.advance(flowLogLimits.flowAnswerMs);
  expect((await answer).unobserved).toEqual([
    { node: "hanging", reason: "no answer in time; check its agent" },
    { node: "older", reason: expect.stringContaining("upgrade the agent") },
  ]);
});

test("a large fabric is asked in part, the node of the filter first", async () => {
  const asked: string[] = [];
  const names = Array.from({ length: 1000 }, (_, i) => `n${i}`);
  const answerOf = (name: string) => async () => {
    asked.push(name);
    return JSON.stringify({ flows: [], omitted: 0, refusals: [], gaps: [] });
  };
  const { ask } = fabric(Object.fromEntries(names.map((name) => [name, answerOf(name)])));
  const { unaskedNodes } = await ask({ filter: { node: "n999" } });
  expect([asked[0], asked.length + 2, unaskedNodes]).toEqual(["n999", flowLogLimits.askedNodesMax, 746]);
});
