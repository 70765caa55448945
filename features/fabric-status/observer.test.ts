/** Each fault becomes one problem with its cause, and a healthy fabric has none. */
import { describe, expect, onTestFinished, test } from "vitest";
import { shownRow } from "../../api/index.ts";
import { parseCidr } from "../../base/addr/index.ts";
import { fabricStatusLimits, reportLimits } from "../../daemon/process/limits.ts";
import { Recovery } from "../../ipam/index.ts";
import { nodeMaintenanceCheck, Rights } from "../../registry/index.ts";
import { failingPaths, failingRow, observedFabric } from "../../test/fixtures/observed-fabric.ts";

async function start(...nodes: string[]) {
  const fabric = await observedFabric();
  onTestFinished(() => fabric.close());
  for (const node of nodes) await fabric.join(node, {});
  return { ...fabric, problems: async () => (await fabric.read()).problems };
}

function pool(cidr: string, used: number) {
  const claims = {
    blockPrefix: 29,
    blocks: "1",
    blocksClaimed: 1,
    addressesClaimed: "6",
    byNode: [],
    statics: [],
  };
  const counts = { size: "6", used: String(used), free: String(6 - used), quarantined: "0", unobserved: [] };
  return { network: "shop", pool: parseCidr(cidr), ...claims, ...counts };
}

test("a node that has not reported yet is marked as not observed, and is no problem", async () => {
  const fabric = await start("h1");
  await fabric.join("old");
  expect(await fabric.read()).toMatchObject({
    state: "ok",
    nodes: [{ state: "ok" }, { name: "old", state: "unobserved" }],
    unobserved: [{ nodes: ["old"], reason: "no report yet" }],
  });
});

test("a store that cannot be read is a problem, and a read outdates the advice on a lost quorum", async () => {
  let isReadable = false;
  const read = async () => (isReadable ? [] : Promise.reject(new Error("no leader")));
  const fabric = await observedFabric({ backups: { read } });
  onTestFinished(() => fabric.close());
  expect(await fabric.read()).toMatchObject({ state: "degraded", problems: [{ code: "store-unread" }] });
  fabric.serverRows.push(
    shownRow("etcd", [{ code: "etcd-no-quorum", summary: "none", fix: "recover" }], { ok: "" }),
  );
  for (const _ of [1, 2, 3]) await fabric.clock.advance(reportLimits.reportEveryMs);
  expect((await fabric.read()).problems).toMatchObject([{ code: "etcd-no-quorum" }]);
  isReadable = true;
  expect(await fabric.read()).toMatchObject({ state: "ok", problems: [] });
});

test("a recovery is the only problem from its first moment, and no node counts as well or as down", async () => {
  const fabric = await start("h1", "h2");
  await fabric.stop("h2");
  const recovery = new Recovery(fabric.store, fabric.clock);
  await recovery.begin();
  expect(await fabric.read()).toMatchObject({
    state: "degraded",
    problems: [{ subject: "recovery", fix: expect.stringContaining("`heddle recover status`") }],
    nodes: [{ state: "unobserved" }, { state: "unobserved" }],
  });
  await recovery.cancel();
  expect(await fabric.problems()).toMatchObject([{ kind: "node", subject: "h2" }]);
});

test("an address that a node has never reached is noted apart from one that it has lost", async () => {
  const fabric = await start("h1");
  const miss = (address: string) => [{ address, reason: "no response", sinceMs: 5 }];
  fabric.report("h1", {}, { standby: miss("192.0.2.8:8502"), unreachedServers: miss("192.0.2.9:8502") });
  expect(await fabric.read()).toMatchObject({
    state: "ok",
    unobserved: [
      { subject: "the server at 192.0.2.8:8502" },
      { subject: "failover to the server at 192.0.2.9:8502" },
    ],
  });
});

test("a node that is down is the only problem, not its checks, paths and BGP sessions", async () => {
  const fabric = await start("h1", "h2", "h3");
  await fabric.check("h2", "web");
  fabric.report("h1", failingPaths(["h2"]));
  const bgp = { sessions: 1, established: 0, failing: [{ peer: "h2", address: "127.0.0.1", state: "Idle" }] };
  fabric.report("h3", { rows: [failingRow("bgp", "idle")], bgp });
  await fabric.stop("h2");
  await fabric.clock.advance(reportLimits.reportEveryMs);
  const { problems, nodes } = await fabric.read();
  expect(problems).toMatchObject([{ kind: "node", subject: "h2", sinceMs: fabric.clock.wallMs() }]);
  expect(nodes.map(({ state }) => state)).toEqual(["ok", "down", "ok"]);
});

test("a path that had failed is a problem again with its node's return, before the witness knows of that", async () => {
  const fabric = await start("h1", "h2");
  const suspended = failingPaths(["h2", "forgotten"]).paths?.failing ?? [];
  await fabric.stop("h2");
  fabric.report("h1", { paths: { probed: 0, unprobed: 2, failingCount: 0, failing: [], suspended } });
  expect((await fabric.read()).problems).toMatchObject([{ kind: "node", subject: "h2" }]);
  await fabric.connect("h2");
  fabric.report("h2", {});
  expect(await fabric.read()).toMatchObject({
    problems: [{ kind: "path", subject: "h1 and h2" }],
    paths: { probed: 1, unprobed: 1, failingCount: 1 },
  });
});

test("a cut between two machines is one problem, although a node also misses the other's server", async () => {
  const fabric = await start("h1", "s1");
  const [{ address = "" } = {}] = (await fabric.read()).servers;
  const standby = [{ address, reason: "no response", sinceMs: 7 }];
  fabric.report("h1", failingPaths(["s1"]), { standby });
  expect((await fabric.read()).problems).toMatchObject([{ code: "path-silent" }]);
  fabric.report("h1", {}, { standby });
  expect((await fabric.read()).problems).toMatchObject([{ code: "server-unreachable" }]);
});

test("the paths to a node that is down are no missing facts, until it returns", async () => {
  const fabric = await start("h1", "h2");
  await fabric.stop("h2");
  fabric.report("h1", { paths: { probed: 0, unprobed: 2, toDownNodes: 2, failingCount: 0, failing: [] } });
  expect(await fabric.read()).toMatchObject({ paths: { unprobed: 0 }, unobserved: [] });
  await fabric.connect("h2");
  fabric.report("h2", {});
  expect(await fabric.read()).toMatchObject({ paths: { unprobed: 2 }, unobserved: [{ subject: "2 paths" }] });
});

describe("a node with a session and no report", () => {
  const starting = [
    { kind: "node", subject: "h1", summary: expect.stringContaining("has not reported yet") },
  ];

  test("stays a problem if it was down, until it reports", async () => {
    const fabric = await start("h1");
    await fabric.clock.advance(reportLimits.reportEveryMs);
    await fabric.stop("h1");
    await fabric.clock.advance(reportLimits.reportEveryMs);
    const sinceMs = fabric.clock.wallMs();
    await fabric.connect("h1");
    expect(await fabric.read()).toMatchObject({
      problems: starting,
      nodes: [{ state: "degraded", sinceMs }],
    });
    await fabric.clock.advance(reportLimits.reportEveryMs);
    expect(await fabric.problems()).toMatchObject([{ sinceMs }]);
    fabric.report("h1", {});
    expect(await fabric.read()).toMatchObject({ state: "ok", nodes: [{ state: "ok" }] });
  });

  test("is a problem also if it was down only between two passes of the server", async () => {
    const fabric = await start("h1");
    await fabric.clock.advance(reportLimits.reportEveryMs);
    await fabric.stop("h1");
    await fabric.connect("h1");
    expect(await fabric.problems()).toMatchObject(starting);
  });

  test("is no problem after a change of its session, unless that lasts", async () => {
    const fabric = await start("h1");
    await fabric.clock.advance(reportLimits.reportEveryMs);
    await fabric.connect("h1");
    await fabric.clock.advance(reportLimits.firstReportMs);
    expect(await fabric.read()).toMatchObject({ state: "ok", nodes: [{ state: "unobserved" }] });
    await fabric.clock.advance(reportLimits.reportEveryMs);
    expect(await fabric.problems()).toMatchObject(starting);
  });
});

test("maintenance is listed, and covers the node's checks and its reboot", async () => {
  const fabric = await start("h1");
  await fabric.check("h1", "web");
  await fabric.check("h1", "db", {
    id: nodeMaintenanceCheck,
    serviceId: "",
    serviceName: "",
    notes: "new kernel",
  });
  const expected = { state: "ok", maintenance: [{ node: "h1", reason: "new kernel" }] };
  expect(await fabric.read()).toMatchObject(expected);
  await fabric.stop("h1");
  expect(await fabric.read()).toMatchObject({ ...expected, nodes: [{ state: "maintenance" }] });
});

test("both directions of a path are one problem, and so are all paths of one node", async () => {
  const fabric = await start("h1", "h2", "h3", "h4", "h5");
  fabric.report("h1", failingPaths(["h2"], "size"));
  fabric.report("h2", failingPaths(["h1"], "size"));
  for (const node of ["h3", "h4"]) fabric.report(node, failingPaths(["h5"]));
  expect(await fabric.problems()).toMatchObject([
    { kind: "path", subject: "h5", summary: expect.stringContaining("h5 and 2 nodes (h3, h4)"), sinceMs: 5 },
    { kind: "mtu", subject: "h1 and h2", fix: "open UDP 4789 on h1" },
  ]);
});

test("causes precede their consequences, and equal rows of several nodes are one problem", async () => {
  const fabric = await start("h1", "h2", "h3");
  await fabric.check("h1", "web", { output: "404 Not Found" });
  const rows = [
    { ...failingRow("names", "no service has a name"), fix: "give the agent a token", sinceMs: 9 },
  ];
  fabric.report("h1", { rows });
  fabric.report("h2", { rows, certificateUntilMs: fabric.clock.wallMs() + 3600_000 });
  const bgp = {
    sessions: 2,
    established: 1,
    failing: [{ peer: "tor", address: "192.0.2.1", state: "Idle" }],
  };
  fabric.report("h3", {
    rows: [failingRow("bgp", ""), failingRow("later", "odd")],
    bgp,
  });
  const link = {
    leftOutCount: 0,
    leftOut: [],
    servers: [],
    services: 0,
    overlaps: [],
    certificateUntilMs: 2e12,
  };
  fabric.links.push({ ...link, name: "dc2", state: "stale", ageMs: 3000 });
  expect(await fabric.problems()).toMatchObject([
    { kind: "certificate", subject: "h2" },
    { kind: "bgp", subject: "tor", node: "h3" },
    { kind: "link", subject: "dc2", sinceMs: fabric.clock.wallMs() - 3000 },
    { kind: "names", summary: "names on nodes h1, h2: no service has a name", fix: "give the agent a token" },
    { kind: "component", subject: "later", fix: "see the log" },
    { kind: "check", subject: "web", output: "404 Not Found", sinceMs: fabric.clock.wallMs() },
  ]);
});

test("a network is full when all its pools are, or when a node gets no block", async () => {
  const fabric = await start("h1");
  fabric.pools.push(pool("10.0.0.0/29", 6), pool("fd00::/125", 0));
  const full = { kind: "pool", fix: expect.stringContaining("heddle network update shop --pool") };
  expect(await fabric.problems()).toMatchObject([{ ...full, subject: "10.0.0.0/29" }]);
  fabric.pools.push(pool("10.0.1.0/29", 1));
  expect(await fabric.problems()).toEqual([]);
  const shortages = [{ network: "shop", pools: ["10.0.0.0/29", "10.0.1.0/29"] }];
  fabric.report("h1", { rows: [{ ...failingRow("ipam", "full"), sinceMs: 3 }], shortages });
  expect(await fabric.problems()).toMatchObject([{ ...full, node: "h1", sinceMs: 3 }]);
});

test("checks that the token may not read are counted, and not named", async () => {
  const fabric = await start("h1");
  for (const service of ["web", "vault"]) await fabric.check("h1", service);
  const rules = [
    { resource: "node", match: "prefix", name: "", access: "read" },
    { resource: "service", match: "exact", name: "web", access: "read" },
  ] as const;
  const status = await fabric.read(new Rights({ accessor: "", defaultAccess: "deny", rules }));
  expect(status.checks).toMatchObject({ failingCount: 2, hidden: 1, failing: [{ service: "web" }] });
  expect(status.problemCounts).toEqual({ check: 2 });
  expect(JSON.stringify(status)).not.toContain("vault");
});

test("requests within `statusCacheMs` share one observation", async () => {
  const { observer, clock, stop, read } = await start("h1");
  const state = async () =>
    (await observer.read(new Rights({ accessor: "", defaultAccess: "write", rules: [] }))).state;
  await read();
  await stop("h1");
  expect(await state()).toBe("ok");
  await clock.advance(fabricStatusLimits.statusCacheMs);
  expect(await state()).toBe("degraded");
});
