/** The flow logs of two nodes behind one collector, with scripted traffic. test/long/flow-log.test.ts has real packets. */
import { describe, expect, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { answerByKind } from "../../../daemon/agent/connection/questions.ts";
import {
  db,
  dbPolicy,
  fabric,
  forgedMark,
  guest,
  labels,
  policyMark,
  tcp,
  web,
} from "../../../test/fakes/flow-logs.ts";
import { flowLogLimits } from "../collector/limits.ts";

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

test("a connection that was picked up in the middle has its likely direction, and is never lost between two nodes", async () => {
  const { h1, h2, flows } = fabric();
  h2.tracked.push(tcp(web, db, 1883, 56_068), tcp(web, db, 50_051, 56_069));
  h1.tracked.push(
    { ...tcp(db, web, 56_068, 1883), isPickedUp: true },
    { ...tcp(db, web, 56_069, 50_051), isPickedUp: true },
  );
  expect((await flows()).toSorted((a, b) => (a.port ?? 0) - (b.port ?? 0))).toMatchObject([
    { from: { address: web }, port: 1883, isPickedUp: true },
    { from: { address: db }, port: 56_069, isPickedUp: true },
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

test("the connections of an ended container are listed for two minutes, and no policy is blamed for them", async () => {
  const { clock, h1, h2, flows } = fabric();
  h1.policies.push(dbPolicy);
  await clock.advance(600_000);
  h2.containers.end([guest]);
  h2.holders.delete(guest);
  const idle = { ...tcp(guest, db), idleMs: 500_000 };
  for (const { log } of [h1, h2]) log.deleted([idle, tcp(guest, "198.51.100.1")], clock.wallMs());
  const listed = await flows();
  expect(listed.map(({ from, reason, open }) => [from.container, reason, open])).toEqual(
    Array(2).fill(["guest-1", undefined, undefined]),
  );
  await clock.advance(flowLogLimits.deletedKeepMs + 1);
  expect(await flows()).toEqual([]);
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

test("nodes that hang or use another format are named, and a busy one is asked again", async () => {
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
    { node: "older", reason: expect.stringContaining("install the same release") },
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

test("a filter by name takes a wildcard, as a policy does", async () => {
  const { h2, flows } = fabric();
  h2.tracked.push(tcp(web, "198.51.100.1"), tcp(web, "198.51.100.2"));
  h2.lookups.set(`${web} 198.51.100.1`, ["a.b.example.org"]).set(`${web} 198.51.100.2`, ["example.org"]);
  expect(await flows({ filter: { to: "*.Example.org." } })).toMatchObject([
    { to: { address: "198.51.100.1" } },
  ]);
});

test("in a long list of connections, a quiet source and the newest flow stay, and all others are counted", async () => {
  const { h2, ask } = fabric();
  const old = Array.from({ length: 6000 }, (_, i) => ({ ...tcp(web, "198.51.100.1", i + 1), idleMs: 5000 }));
  h2.tracked.push(...old, tcp(web, "198.51.100.2"), { ...tcp(guest, "198.51.100.3"), idleMs: 9000 });
  const { flows, omitted } = await ask({ limit: 2 });
  expect([flows.map(({ to }) => to.address), omitted]).toEqual([["198.51.100.3", "198.51.100.2"], 6000]);
});

test("lookups that exceed a report give way to labels and to shorter lists, and are marked", async () => {
  const { h2, ask } = fabric();
  h2.asked.set(
    web,
    Array.from({ length: 1000 }, (_, i) => `${"long.".repeat(45)}n${i}.example`),
  );
  h2.asked.set(guest, ["example.org"]);
  const { containers, incomplete } = await ask({ limit: 0, labels: { keys: [], mayRead: () => true } });
  expect(containers?.filter(({ node }) => node === "h2").map(({ lookups }) => lookups)).toEqual([
    { answered: [], failed: [], isFull: true },
    { answered: ["example.org"], failed: [] },
  ]);
  expect(incomplete).toEqual([]);
});
