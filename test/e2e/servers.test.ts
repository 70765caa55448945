/**
 * Two servers on one etcd: each sees the other's writes, agents learn the second server and fail over, and one server runs
 * the background tasks.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { Background, run, waitFor } from "../lab/command.ts";
import { EtcdCluster } from "../lab/etcd-cluster.ts";
import { heddleCommand } from "../lab/heddle.ts";
import { requireSandbox } from "../world.ts";

interface Server {
  readonly grpc: string;
  readonly http: string;
  readonly process: Background;
}

const underlay = "10.99.0.1";
const agentHttp = "http://127.0.0.1:8500";
let directory = "";
let etcd: EtcdCluster;
let first: Server;
let second: Server;
let agent: Background;

function heddle(name: string, ...args: readonly string[]): Background {
  const home = join(directory, name);
  const places = ["--run-dir", join(home, "run"), "--data-dir", join(home, "data")];
  return new Background(heddleCommand(...args, ...places));
}

async function ready(starting: Background): Promise<Background> {
  const said = () => starting.stdout.includes("ENDPOINT") || !starting.running || undefined;
  await waitFor(`"${starting.command}" to be ready`, said);
  if (!starting.running) throw new Error(starting.stderr);
  return starting;
}

async function startServer(name: string, port: number): Promise<Server> {
  const grpc = `127.0.0.1:${port}`;
  const http = `127.0.0.1:${port + 1}`;
  const store = `etcd:${etcd.urls}`;
  const starting = heddle(name, "server", "--store", store, "--grpc", grpc, "--http", http);
  return { grpc, http: `http://${http}`, process: await ready(starting) };
}

/** Created on one server, valid on all. */
function joinToken(server: string): string {
  const made = run(heddleCommand("token", "create", "--json", "--run-dir", join(directory, server, "run")));
  return (JSON.parse(made) as { token: string }).token;
}

async function put(url: string, body: unknown): Promise<void> {
  const answer = await fetch(url, { method: "PUT", body: JSON.stringify(body) });
  if (!answer.ok) throw new Error(`${url}: ${answer.status} ${await answer.text()}`);
}

async function passing(server: Server, service: string): Promise<number> {
  const answer = await fetch(`${server.http}/v1/health/service/${service}?passing&consistent`);
  return answer.ok ? ((await answer.json()) as unknown[]).length : 0;
}

/** Waits for the service at the second server, which must list the node's `web` as healthy in every answer meanwhile. */
async function arrivesWhileAlive(service: string): Promise<void> {
  const counts = new Set<number>();
  await waitFor("the registration made during the failover", async () => {
    const answer = await fetch(`${second.http}/v1/health/service/web?passing&consistent`);
    if (!answer.ok) return false;
    counts.add(((await answer.json()) as unknown[]).length);
    return (await passing(second, service)) === 1;
  }).catch((cause) => {
    throw new Error(`web had [${[...counts]}] instances\n${agent.stderr}\n${second.process.stderr}`, {
      cause,
    });
  });
  expect([...counts]).toEqual([1]);
}

async function storeStatus(server: Server): Promise<{ state: string; details: { reclaims: boolean } }> {
  const { components } = (await (await fetch(`${server.http}/v1/heddle/status`)).json()) as {
    components: { name: string; state: string; details: { reclaims: boolean } }[];
  };
  const store = components.find(({ name }) => name === "store");
  if (!store) throw new Error("the status names no store");
  return store;
}

async function connected(): Promise<void> {
  await waitFor("the agent to reach a server", async () => (await fetch(`${agentHttp}/v1/catalog/nodes`)).ok);
}

/** Registers `db` on an external node, at the first server. */
async function registerDb(): Promise<void> {
  const service = { Node: "far", Address: "192.0.2.7", Service: { Service: "db", Port: 5432 } };
  await put(`${first.http}/v1/catalog/register`, service);
}

/** Registers `web` at the agent, and waits until the second server has it. */
async function registerWeb(): Promise<void> {
  await put(`${agentHttp}/v1/agent/service/register`, { Name: "web", Port: 80 });
  await waitFor("web at the second server", async () => (await passing(second, "web")) === 1 || undefined);
}

beforeAll(async () => {
  requireSandbox();
  directory = mkdtempSync(join(tmpdir(), "heddle-servers-"));
  run(["ip", "link", "add", "under0", "type", "veth", "peer", "name", "under1"]);
  run(["ip", "address", "add", `${underlay}/24`, "dev", "under0"]);
  for (const link of ["under0", "under1"]) run(["ip", "link", "set", link, "up"]);
  etcd = await EtcdCluster.start();
  first = await startServer("s1", 7301);
  second = await startServer("s2", 7401);
  const servers = ["--server", first.grpc, "--join-token", joinToken("s2")];
  agent = await ready(
    heddle("agent", "agent", "--node", "n1", "--advertise", underlay, "--no-docker", ...servers),
  );
  await connected();
});

afterAll(async () => {
  for (const each of [agent, first?.process, second?.process]) await each?.killHard();
  await etcd?.dispose();
  rmSync(directory, { recursive: true, force: true });
});

describe("two servers over one etcd", () => {
  test("serve each other's registrations, immediately for consistent reads", async () => {
    await registerDb();
    expect(await passing(second, "db")).toBe(1);
    await fetch(`${second.http}/v1/kv/side`, { method: "PUT", body: "two" });
    const read = await fetch(`${first.http}/v1/kv/side?raw&consistent`);
    expect(await read.text()).toBe("two");
  });

  test("are both in the service consul, also in DNS, but are no nodes", async () => {
    expect([await passing(first, "consul"), await passing(second, "consul")]).toEqual([2, 2]);
    const dig = (...question: string[]) =>
      run(["dig", "+short", "@127.0.0.1", "-p", "8600", ...question]).trim();
    const records = dig("consul.service.consul", "SRV").split("\n").sort();
    expect(records.map((record) => record.replace(/\S+$/, (target) => dig(target)))).toEqual([
      "1 1 7301 127.0.0.1",
      "1 1 7401 127.0.0.1",
    ]);
    const nodes = await fetch(`${agentHttp}/v1/catalog/nodes`);
    expect(await nodes.json()).toMatchObject([{ Node: "far" }, { Node: "n1" }]);
  });

  test("have one of them reclaim and end sessions", async () => {
    const status = async () => [await storeStatus(first), await storeStatus(second)];
    await waitFor("one to be elected", async () =>
      (await status()).some(({ details }) => details.reclaims) ? true : undefined,
    );
    expect((await status()).filter(({ details }) => details.reclaims)).toHaveLength(1);
  });

  test("lose no registration when one dies: the agent moves, what is registered meanwhile arrives", async () => {
    await registerWeb();
    await first.process.killHard();
    const startMs = performance.now();
    await put(`${agentHttp}/v1/agent/service/register`, { Name: "late", Port: 81 });
    await arrivesWhileAlive("late");
    process.stdout.write(`agent moved and registered after ${Math.round(performance.now() - startMs)} ms\n`);
    await waitFor(
      "the second server to do the work of both",
      async () => (await storeStatus(second)).details.reclaims || undefined,
      40_000,
    );
    await waitFor(
      "the dead server to leave",
      async () => (await passing(second, "consul")) === 1 || undefined,
    );
    const status = async () => (await fetch(`${agentHttp}/v1/heddle/status/fabric`)).json();
    await expect.poll(status, { timeout: 20_000 }).toMatchObject({
      problems: [{ kind: "server", subject: first.grpc }],
      store: { members: etcd.addresses.map((address) => ({ address, state: "answering" })) },
      nodes: [{ name: "n1", state: "ok" }],
    });
  });

  test("drain on SIGTERM: agents move with their long polls, other polls return early, nothing acknowledged is lost", async () => {
    await put(`${second.http}/v1/kv/parked`, "before");
    const index = (await fetch(`${second.http}/v1/kv/parked`)).headers.get("x-consul-index") ?? "1";
    const poll = `/v1/kv/parked?raw&index=${index}&wait=5m`;
    const atServer = fetch(`${second.http}${poll}`);
    const atAgent = fetch(`${agentHttp}${poll}`);
    // Only now, so that the agent's poll is at the second server: an agent changes servers after a short silence.
    first = await startServer("s1", 7301);
    const answered: string[] = [];
    let stop = false;
    const writing = (async () => {
      for (let n = 0; !stop; n++) {
        const key = `drain/${n}`;
        const ok = await fetch(`${agentHttp}/v1/kv/${key}`, { method: "PUT", body: "1" }).then(
          (answer) => answer.ok,
          () => false,
        );
        if (ok) answered.push(key);
        await put(`${agentHttp}/v1/agent/service/register`, {
          ID: `drain-${n}`,
          Name: "drain",
          Port: n + 1,
        });
      }
    })();
    const written = (count: number) => () => answered.length >= count || undefined;
    await waitFor("writes by way of the second server", written(20));
    second.process.kill("SIGTERM");
    expect(await second.process.ended).toBe(0);
    // Long polls at the server end immediately, with the only status after which Consul's Go client keeps a lock.
    expect((await atServer).status).toBe(500);
    await waitFor("writes by way of the first server", written(answered.length + 20));
    stop = true;
    await writing;
    await put(`${first.http}/v1/kv/parked`, "after");
    expect(await (await atAgent).json()).toBe("after");
    // Its node was alive all the time: it moved before its lease expired.
    expect(await passing(first, "web")).toBe(1);
    const there = (await (await fetch(`${first.http}/v1/kv/drain/?keys&consistent`)).json()) as string[];
    expect(answered.filter((key) => !there.includes(key))).toEqual([]);
    const registered = (await (await fetch(`${agentHttp}/v1/agent/services`)).json()) as Record<
      string,
      unknown
    >;
    const drained = Object.keys(registered).filter((id) => id.startsWith("drain-"));
    await waitFor(
      "all registrations at the first server",
      async () => (await passing(first, "drain")) === drained.length || undefined,
    );
    second = await startServer("s2", 7401);
  });

  test("are abandoned when they hang: a frozen server closes nothing, and the agent fails over", async () => {
    await waitFor("web at the second server", async () => (await passing(second, "web")) === 1 || undefined);
    // The agent has dropped that server at its orderly stop, and learns of its return only from the first one.
    await waitFor("the agent to know the second server again", async () =>
      (await (await fetch(`${agentHttp}/v1/heddle/status`)).text()).includes(`learned: ${second.grpc}`),
    );
    first.process.kill("SIGSTOP");
    const startMs = performance.now();
    try {
      await put(`${agentHttp}/v1/agent/service/register`, { Name: "thawless", Port: 82 });
      await arrivesWhileAlive("thawless");
    } finally {
      first.process.kill("SIGCONT");
    }
    process.stdout.write(
      `agent left the frozen server and registered after ${Math.round(performance.now() - startMs)} ms\n`,
    );
  });

  test("report stale data when etcd is down, and refuse other reads", async () => {
    for (const index of [0, 1, 2]) await etcd.kill(index);
    const url = `${second.http}/v1/health/service/web?passing`;
    const old = await waitFor("the server to notice", async () => {
      const answer = await fetch(`${url}&stale`);
      return answer.headers.get("x-consul-knownleader") === "false" ? answer : undefined;
    });
    expect(Number(old.headers.get("x-consul-lastcontact"))).toBeGreaterThan(0);
    expect((await storeStatus(second)).state).toBe("degraded");
    const current = await Promise.all([fetch(url), fetch(`${url}&consistent`)]);
    expect(current.map(({ status }) => status)).toEqual([500, 500]);
    const refused = await fetch(`${second.http}/v1/kv/side`, { method: "PUT", body: "three" });
    expect(refused.status).toBe(500);
    for (const index of [0, 1, 2]) etcd.startMember(index);
    await waitFor("the server to answer again", async () => (await passing(second, "db")) === 1 || undefined);
    await waitFor(
      "the node to be alive again",
      async () => (await passing(second, "web")) === 1 || undefined,
    );
  });
});

describe("heddle server over a store that it cannot use", () => {
  test("exits with the cause", async () => {
    etcd.ctl(["put", "strange/key", "somebody's"]);
    etcd.ctl(["put", "broken/store", "{"]);
    const cases = [
      [`etcd:${etcd.urls}`, "strange/", "STORE_CORRUPT", 1],
      [`etcd:${etcd.urls}`, "broken/", "STORE_CORRUPT", 1],
      ["etcd:http://127.0.0.1:1", "heddle/", "STORE_UNAVAILABLE", 1],
      ["consul:http://127.0.0.1:1", "heddle/", "STORE_UNAVAILABLE", 1],
      ["etcd:nowhere", "heddle/", "STORE_UNKNOWN_ENGINE", 2],
    ] as const;
    const ended = cases.map(async ([store, prefix, code, status], at) => {
      const where = ["--store", store, "--store-prefix", prefix, "--http", `127.0.0.1:${7501 + at}`];
      const starting = heddle(`bad${at}`, "server", ...where);
      expect([store, await starting.ended]).toEqual([store, status]);
      expect(starting.stderr).toContain(code);
    });
    await Promise.all(ended);
  });
});
