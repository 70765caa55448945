/**
 * `heddle up` moves its store to etcd while clients use it. The data directory comes from the previous release. The server
 * and the agent run in this process, because only its parts can ask for a move. The tests are steps, in order.
 */
import { Resolver } from "node:dns/promises";
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { afterAll, beforeAll, expect, test } from "vitest";
import { ApiClient } from "../../api/index.ts";
import { parseIp } from "../../base/addr/index.ts";
import { openLog } from "../../daemon/process/log.ts";
import type { RunningUp } from "../../daemon/up.ts";
import { startServer, startUp } from "../../features/start.ts";
import { openStore } from "../../store/index.ts";
import { keys } from "../contract/store-subject.ts";
import { suiteDirectory } from "../fixtures/directory.ts";
import { Background, ready, runAsync } from "../lab/command.ts";
import { EtcdCluster } from "../lab/etcd-cluster.ts";
import { heddleCommand } from "../lab/heddle.ts";
import { previous, programOf } from "../lab/releases.ts";

interface Entry {
  readonly Session?: string;
  readonly ModifyIndex: number;
}

const directory = suiteDirectory();
const dataDir = join(directory, "data");
const runDir = join(directory, "run");
const file = join(dataDir, "store.sqlite");
const backup = join(directory, "complete.snap");
const loopback = parseIp("127.0.0.1");
const common = { datacenter: "dc1", insecure: false, acl: "allow", log: openLog("error", "up") } as const;
const places = ["--run-dir", runDir, "--data-dir", dataDir];
const earlier = programOf(previous);

/** Each lookup has a new resolver, because Node's shortens its timeout to 250 ms after a few quick answers. */
function lookUpWeb(): Promise<string[]> {
  const resolver = new Resolver({ timeout: 2000, tries: 1 });
  resolver.setServers(["127.0.0.1:8600"]);
  return resolver.resolve4("web.service.consul");
}

let etcd: EtcdCluster;
let up: RunningUp | undefined;
let api: ApiClient;
let token: string;
let session: string;

async function start(): Promise<RunningUp> {
  up = await startUp({
    ...common,
    dataDir,
    runDir,
    store: `sqlite:${file}`,
    http: { ip: loopback, port: 8500 },
    grpc: { ip: loopback, port: 8502 },
    dns: { ip: loopback, port: 8600 },
    upstream: [],
    nodeMeta: {},
    zone: "default",
    forwardZones: [],
    answers: { panicThreshold: 0, subsetMax: 0, flapDamping: false, namingSchemes: {} },
    vxlanPort: 4789,
    wireguard: {
      port: 51873,
      peerPort: 51874,
      isRelay: false,
      allowsWireguardGo: false,
      keyLifetimeMs: 86_400_000,
    },
    enableScripts: false,
    servicesDir: join(directory, "services"),
    dockerGraceMs: 1000,
  });
  await expect.poll(() => row("server")).toMatchObject({ state: "ok" });
  return up;
}

async function row(name: string, client = api) {
  return (await client.status()).components.find((each) => each.name === name);
}

/** Everything that must be the same after the move, with its indexes. */
function facts(client = api): Promise<unknown[]> {
  const paths = [
    "/v1/kv/shop/?recurse",
    "/v1/session/list",
    "/v1/acl/tokens",
    "/v1/heddle/history/shop/colour",
    "/v1/health/service/web?passing",
  ];
  return Promise.all([client.tokens(), client.networks(), ...paths.map((path) => client.json("GET", path))]);
}

beforeAll(async () => {
  etcd = await EtcdCluster.start({ size: 1 });
  const old = new Background([earlier, "up", "--node", "n1", "--no-docker", "--acl", "allow", ...places]);
  try {
    await ready(old);
    const address = { kind: "unix", path: join(runDir, "api.sock") } as const;
    ({ SecretID: token } = await new ApiClient(address).json<{ SecretID: string }>(
      "PUT",
      "/v1/acl/bootstrap",
    ));
    api = new ApiClient(address, { token });
    await api.send("PUT", "/v1/heddle/history-rules/shop/");
    for (const colour of ["red", "green", "blue"]) await api.kvPut("shop/colour", colour);
    await api.send(
      "PUT",
      "/v1/agent/service/register",
      JSON.stringify({ Name: "web", Address: "192.0.2.7" }),
    );
  } finally {
    await old.stop();
  }
});

afterAll(async () => {
  await up?.stop();
  await etcd?.dispose();
});

test("clients notice nothing of the move, and the server then works as one of several", async () => {
  const { moveStore } = await start();
  await api.createToken({ ttlMs: 3_600_000 });
  ({ ID: session } = await api.json<{ ID: string }>("PUT", "/v1/session/create", { TTL: "1h" }));
  expect(await api.json("PUT", `/v1/kv/shop/lock?acquire=${session}`, "held")).toBe(true);
  await api.send("PUT", "/v1/heddle/kv/shop/passing?ttl=1h", "1");
  await expect.poll(lookUpWeb).toEqual(["192.0.2.7"]);
  const before = await facts();
  expect(before[5]).toHaveLength(3);
  const [{ ModifyIndex: index }] = await api.json<[Entry]>("GET", "/v1/kv/shop/colour");
  const blocked = api.json<[Entry]>("GET", `/v1/kv/shop/colour?index=${index}&wait=25s`);
  let isMoving = true;
  let rounds = 0;
  const repeat = async (request: () => Promise<unknown>) => {
    while (isMoving) await Promise.all([request(), setTimeout(2)]);
  };
  const clients = Promise.all([
    repeat(async () => expect(await lookUpWeb()).toEqual(["192.0.2.7"])),
    repeat(() => api.send("PUT", `/v1/session/renew/${session}`)),
    repeat(async () => {
      await api.kvPut("round", `${++rounds}`);
      expect(String(await api.kvGet("round"))).toBe(`${rounds}`);
    }),
  ]);

  await moveStore({ spec: `etcd:${etcd.urls}` });
  const roundsAtMove = rounds;
  await expect.poll(() => rounds).toBeGreaterThan(roundsAtMove + 5);
  isMoving = false;
  await clients;

  expect(await facts()).toEqual(before);
  await expect
    .poll(async () => (await api.send("GET", "/v1/kv/round?stale")).headers["x-consul-lastcontact"])
    .not.toBe("0");
  expect(await api.kvPut("shop/colour", "stale", { cas: index - 1 })).toBe(false);
  expect(await api.kvPut("shop/colour", "black", { cas: index })).toBe(true);
  expect((await blocked)[0].ModifyIndex).toBeGreaterThan(index);
  await expect
    .poll(() => row("store"))
    .toMatchObject({ state: "ok", summary: `etcd:${etcd.urls}`, details: { reclaims: true } });
  await expect.poll(() => row("redundancy")).toMatchObject({ summary: "1 of 1 server, 1 of 1 etcd member" });
  const store = await openStore(`etcd:${etcd.urls}`);
  try {
    expect(await keys(store, "lock/")).toEqual(["lock/singletons"]);
    expect((await store.range("servers/")).items).toMatchObject([{ lease: expect.any(String) }]);
    await expect.poll(() => keys(store, "reports/nodes/")).toEqual(["reports/nodes/n1"]);
  } finally {
    await store.close();
  }
});

test("a further server has the same data, and works with the first", async () => {
  const own = join(directory, "second");
  mkdirSync(own);
  const second = await startServer({
    ...common,
    dataDir: own,
    runDir: own,
    store: `etcd:${etcd.urls}`,
    http: { ip: loopback, port: 8510 },
    grpc: { ip: loopback, port: 8512 },
  });
  try {
    const other = new ApiClient({ kind: "unix", path: join(own, "server.sock") }, { token });
    expect(await facts(other)).toEqual(await facts());
    await expect(second.moveStore({ spec: `etcd:${etcd.urls}` })).rejects.toThrow("not an SQLite store");
    await other.kvPut("round", "second");
    expect(String(await api.kvGet("round"))).toBe("second");
    for (const client of [api, other])
      await expect.poll(async () => (await row("redundancy", client))?.summary).toContain("2 of 2 servers");
    // The agent has its session with the first server, which must take part.
    const wait = await runAsync(heddleCommand("wait", "--run-dir", own, "--timeout", "10s"));
    expect(wait.status, wait.stdout + wait.stderr).toBe(0);
    await other.send("PUT", `/v1/session/destroy/${session}`);
    expect((await api.json<[Entry]>("GET", "/v1/kv/shop/lock"))[0].Session).toBeUndefined();
  } finally {
    await second.stop();
  }
});

test("a start with the same options uses etcd", async () => {
  await up?.stop();
  const { moveStore } = await start();
  await moveStore({ spec: `etcd:${etcd.urls}` });
  expect(String(await api.kvGet("shop/colour"))).toBe("black");
  expect(await row("store")).toMatchObject({ summary: `etcd:${etcd.urls}` });
});

test("commands follow the path to etcd, and `up` restarts for a recovery", async () => {
  for (const command of [
    ["snapshot", "save", backup, "--all", "--store", `sqlite:${file}`],
    ["recover", "begin", "--data-dir", dataDir],
  ])
    expect(await runAsync(heddleCommand(...command))).toMatchObject({ status: 0, stderr: "" });
  await expect.poll(() => api.recovery()).toMatchObject({ phase: "gathering", nodes: [{ node: "n1" }] });
});

test("after the loss of etcd's data, the printed fix brings the fabric back", async () => {
  await up?.stop();
  etcd.ctl(["del", "--prefix", "heddle/"]);
  await expect(start()).rejects.toThrow("remove this file and restore a backup");
  rmSync(file);
  const restore = await runAsync(heddleCommand("snapshot", "restore", backup, "--store", `sqlite:${file}`));
  expect(restore.status, restore.stderr).toBe(0);
  const store = await openStore(`sqlite:${file}`);
  const restored = await keys(store, "kv/shop/colour");
  await store.close();
  expect(restored).toHaveLength(1);
});
