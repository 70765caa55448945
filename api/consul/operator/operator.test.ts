/** The routes behind `consul members`, `info`, `operator`, `monitor` and `debug`. */
import { gunzipSync } from "node:zlib";
import { Profile } from "pprof-format";
import { describe, expect, onTestFinished, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import { systemClock } from "../../../base/clock/index.ts";
import { openLog } from "../../../daemon/index.ts";
import { AutopilotSettings, ServerPresence } from "../../../registry/index.ts";
import { MemoryStore } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { listen, nodeRecord, startApi } from "../../../test/fixtures/api.ts";
import { guardedApi } from "../../../test/fixtures/guarded-api.ts";
import type { ApiOptions } from "../../api-options.ts";
import { createApi } from "../../create-api.ts";
import type { ByteStream } from "../../http/request.ts";
import { logQueueBytesMax } from "../routes/monitor.ts";
import { agentStreamsMax } from "./agent-streams.ts";

/** The servers s1 and n1, the failed agent n2, and a node outside the fabric. */
async function fabric() {
  const api = await startApi();
  const { store, registry, writer, client } = api;
  for (const server of [{ ...nodeRecord("s1"), address: parseIp("2001:db8::1") }, nodeRecord("n1")]) {
    const presence = new ServerPresence({
      store,
      registry,
      clock: systemClock,
      shared: true,
      onFailure: () => undefined,
    });
    onTestFinished(() => presence.close());
    await presence.announce({ ...server, port: 8502, version: "9", startedAtMs: 0 });
  }
  await writer.upsertNode(nodeRecord("n2"));
  await client.json("PUT", "/v1/catalog/register", {
    Node: "printer",
    Address: "192.0.2.9",
    Service: { Service: "print" },
  });
  return { ...api, get: (path: string) => client.json<Record<string, unknown>>("GET", `/v1/${path}`) };
}

describe("the servers and agents", () => {
  test("are the members, without outside nodes", async () => {
    const { get } = await fabric();
    expect(await get("agent/members")).toMatchObject([
      { Name: "s1", Status: 1, Tags: { role: "consul" } },
      { Name: "n1", Status: 1, Tags: { role: "consul" } },
      { Name: "n2", Status: 4, Tags: { role: "node" } },
    ]);
    expect(await get("agent/members")).toContainEqual((await get("agent/self"))["Member"]);
    expect(await get("agent/members?wan=1")).toMatchObject([{ Name: "s1.dc1" }, { Name: "n1.dc1" }]);
    expect(await get("agent/members?filter=Status==4")).toMatchObject([{ Name: "n2" }]);
  });

  test("have the same leader on every route", async () => {
    const { get } = await fabric();
    const leader = "[2001:db8::1]:8300";
    const { id } = nodeRecord("s1");
    expect(await get("status/leader")).toBe(leader);
    expect(await get("status/peers")).toEqual([leader, "127.0.0.1:8300"]);
    expect(await get("agent/self")).toMatchObject({
      Stats: { consul: { leader: "false", leader_addr: leader } },
    });
    for (const path of ["raft/configuration", "autopilot/health"])
      expect(await get(`operator/${path}`)).toMatchObject({
        Servers: [{ Address: leader, Leader: true }, { Leader: false }],
      });
    expect(await get("operator/autopilot/state")).toMatchObject({
      Leader: id,
      FailureTolerance: 1,
      Servers: { [id]: { Status: "leader" } },
    });
  });

  test("report Consul's version beside Heddle's, their host and their usage", async () => {
    const { get } = await fabric();
    expect(await get("agent/self")).toMatchObject({ Config: { Version: "1.22.0", HeddleVersion: "0" } });
    expect(await get("agent/self")).toMatchObject({ DebugConfig: { ConnectEnabled: false, GRPCPort: -1 } });
    expect(await get("agent/version")).toMatchObject({ HumanVersion: "1.22.0", HeddleVersion: "0" });
    expect(await get("agent/host")).toMatchObject({
      Host: { os: "linux" },
      CollectionTime: expect.any(Number),
    });
    expect(await get("operator/usage")).toMatchObject({
      Usage: { dc1: { Nodes: 3, Services: 2, ServiceInstances: 3, BillableServiceInstances: 1 } },
    });
  });
});

test.each([
  ["GET", "/", 200, "Heddle"],
  ["GET", "/v1/status/leader?dc=nope", 500, "No path to datacenter"],
  ["GET", "/v1/status/peers?dc=nope", 500, "No path to datacenter"],
  ["GET", "/v1/operator/autopilot/state?dc=nope", 500, "No path to datacenter"],
  ["PUT", "/v1/event/fire/_rexec", 501, "consul exec"],
  ["PUT", "/v1/event/fire/_rexec2", 200, "_rexec2"],
  ["DELETE", "/v1/operator/raft/peer?id=a", 501, "Raft"],
  ["GET", "/debug/pprof/goroutine", 501, "Go's runtime"],
  ["GET", "/debug/pprof/profile?seconds=301", 400, "at most 300"],
])("%s %s returns %d", async (method, path, expected, text) => {
  const { status, body } = await (await startApi()).client.exchange(method, path);
  expect([status, body.toString()]).toEqual([expected, expect.stringContaining(text)]);
});

/** A process with ACLs, a log at level `warn` and a manual clock. */
async function observed() {
  const api = await guardedApi();
  const output: string[] = [];
  const log = openLog("warn", "agent", { write: (line) => output.push(line) });
  const clock = new ManualClock();
  const server: ApiOptions["server"] = { ...api, autopilot: new AutopilotSettings(new MemoryStore()) };
  const handle = createApi({ ...api.options, server, clock, followLog: log.follow });
  const send = (method: string, target: string, { token = api.root, body = "" } = {}) =>
    handle({ method, target, headers: { "x-consul-token": token }, body: Buffer.from(body) });
  const open = async (target: string, token = api.root) => {
    const parts = ((await send("GET", target, { token })).body as ByteStream)[Symbol.asyncIterator]();
    await parts.next();
    return { next: async () => String((await parts.next()).value), close: () => parts.return?.() };
  };
  return { ...api, handle, log, output, clock, send, open };
}

describe("/v1/agent/monitor", () => {
  test("streams entries below the level of the process, which its output does not get", async () => {
    const { handle, root, log, output } = await observed();
    const http = await listen(handle);
    const response = await fetch(`http://127.0.0.1:${http.port}/v1/agent/monitor?token=${root}`);
    log.debug({}, "hidden");
    log.info({ node: "a\nb" }, "joined");
    log.warn({}, "left");
    await http.close();
    expect(await response.text()).toMatch(
      /^\S+Z \[INFO\] {2}agent: joined: node="a\\nb"\n\S+ \[WARN\] {2}agent: left\n$/,
    );
    expect(output.map((line) => JSON.parse(line))).toMatchObject([{ msg: "left" }]);
  });

  test("drops entries for a slow client, counts them, and continues", async () => {
    const { open, log } = await observed();
    const { next } = await open("/v1/agent/monitor?logjson=true");
    for (let count = 0; count < 1000; count++) log.info({}, "x".repeat(1000));
    const text = await next();
    expect(text.length).toBeLessThan(logQueueBytesMax + 2000);
    const lines = text.trim().split("\n");
    expect(JSON.parse(lines.pop() ?? "")).toMatchObject({ "@level": "warn", dropped: 1000 - lines.length });
    log.info({}, "later");
    expect(JSON.parse(await next())).toMatchObject({ "@message": "later" });
  });

  test("ends with its token", async () => {
    const { open, log, tokenFor, write } = await observed();
    const { secret, accessor } = await tokenFor('agent "n1" { policy = "read" }');
    const { next } = await open("/v1/agent/monitor", secret);
    await write("DELETE", `/v1/acl/token/${accessor}`);
    log.warn({}, "late");
    await expect(next()).rejects.toMatchObject({ code: "REGISTRY_TOKEN_UNKNOWN" });
  });

  test("refuses an unknown level, and further streams until one closes", async () => {
    const { open, send } = await observed();
    expect(await send("GET", "/v1/agent/monitor?loglevel=loud")).toMatchObject({ status: 400 });
    const [first] = await Promise.all(
      Array.from({ length: agentStreamsMax }, () => open("/v1/agent/monitor")),
    );
    expect(await send("GET", "/v1/agent/monitor")).toMatchObject({ status: 429 });
    await first?.close();
    expect(await send("GET", "/v1/agent/monitor")).toMatchObject({ status: 200 });
  });
});

test("/v1/agent/metrics/stream sends the metrics at once and every ten seconds", async () => {
  const { open, clock } = await observed();
  const { next } = await open("/v1/agent/metrics/stream");
  const first = JSON.parse(await next());
  const second = next();
  await new Promise((resolve) => setImmediate(resolve));
  await clock.advance(10_000);
  expect(Date.parse(JSON.parse(await second).Timestamp) - Date.parse(first.Timestamp)).toBe(10_000);
});

test("the autopilot configuration is stored, with compare-and-set", async () => {
  const { send } = await observed();
  const path = "/v1/operator/autopilot/configuration";
  const read = async () => JSON.parse(String((await send("GET", path)).body));
  expect(await read()).toMatchObject({ CleanupDeadServers: true, ModifyIndex: 0 });
  expect(await send("PUT", `${path}?cas=0`, { body: '{"MinQuorum":3}' })).toMatchObject({ body: "true" });
  expect(await send("PUT", `${path}?cas=0`, { body: '{"MinQuorum":5}' })).toMatchObject({ body: "false" });
  expect(await send("PUT", path, { body: '{"LastContactThreshold":"soon"}' })).toMatchObject({ status: 400 });
  expect(await read()).toMatchObject({ MinQuorum: 3, LastContactThreshold: "200ms" });
});

test.each(["profile", "heap"])(
  "/debug/pprof/%s names the busy function, one recording at a time",
  async (kind) => {
    const { send, clock } = await observed();
    const both = [send("GET", `/debug/pprof/${kind}`), send("GET", `/debug/pprof/${kind}`)];
    expect(await Promise.race(both)).toMatchObject({ status: 429 });
    await new Promise((resolve) => setImmediate(resolve));
    const kept: number[][] = [];
    (function keepBusy() {
      const start = process.cpuUsage();
      while (process.cpuUsage(start).user < 200_000)
        kept.push(Array.from({ length: 10_000 }, Math.random).sort());
    })();
    await clock.advance(30_000);
    const recorded = (await Promise.all(both)).find(({ status }) => status === 200);
    expect(Profile.decode(gunzipSync(recorded?.body as Uint8Array)).stringTable.strings).toContain(
      "keepBusy",
    );
  },
);
