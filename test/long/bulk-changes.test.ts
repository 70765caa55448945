/**
 * Requests that change many records at once, at three times the usual size, on SQLite and then on three servers. Other
 * clients must be served throughout, and a lock must survive all but a restore. The test prints its times;
 * `BULK_KEYS` sets another size, such as the 200,000 of docs/internals/benchmarks.md.
 */
import { afterAll, beforeAll, describe, expect, onTestFailed, test } from "vitest";
import { ApiClient } from "../../api/index.ts";
import { besideClients, peakMiB } from "../lab/bystanders.ts";
import { ready, waitFor } from "../lab/command.ts";
import { GrownFabric, hasRecordedVoters } from "../lab/grown-fabric.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { componentsOf } from "../lab/local-api.ts";

const keys = Number(process.env["BULK_KEYS"] ?? 60_000);
const locks = keys / 10;
const services = keys / 20;
/** Nearly the default limit of an agent. */
const agentServices = 4000;
/** Far above the measured waits, and far below the minutes that quadratic work takes. */
const waitMaxMs = 60_000;
const slow = { timeout: 300_000 };

const fabric = new GrownFabric();
let lab: Lab;
let first: Host;
let servers: Host[];
let archive: Uint8Array;
/** A session that depends on the liveness of the first node. */
let witness: string;

const clientOf = ({ runDir }: Host) =>
  new ApiClient({ kind: "unix", path: `${runDir}/api.sock` }, { timeoutMs: slow.timeout });

async function send(method: string, path: string, body?: object, host = first): Promise<Buffer> {
  const sent = body instanceof Uint8Array ? body : body && JSON.stringify(body);
  const { status, body: reply } = await clientOf(host).exchange(method, `/v1/${path}`, sent);
  if (status !== 200 && status !== 404) throw new Error(`${method} ${path}: ${status} ${reply}`);
  return reply;
}

async function list<Entry>(path: string, host = first): Promise<readonly Entry[]> {
  return JSON.parse(String(await send("GET", path, undefined, host)) || "[]") ?? [];
}

async function createSession(spec: object): Promise<string> {
  return JSON.parse(String(await send("PUT", "session/create", spec))).ID;
}

/** Sends the operations in transactions of 60, four at a time. */
async function write(count: number, operation: (at: number) => object): Promise<void> {
  let next = 0;
  const writer = async () => {
    while (next < count) {
      const operations = Array.from({ length: Math.min(60, count - next) }, () => operation(next++));
      await send("PUT", "txn", operations);
    }
  };
  await Promise.all(Array.from({ length: 4 }, writer));
}

/** On a busy machine, the store may answer too late. The request must have its effect all the same. */
async function sendLarge(method: string, path: string, body?: object): Promise<void> {
  await send(method, path, body).catch((error: unknown) => {
    if (!/is unknown|finishes the restore/.test(String(error))) throw error;
    process.stdout.write(`${error}\n`);
  });
}

async function expectEverywhere(path: string, length: number): Promise<void> {
  for (const host of servers) {
    const check = async () => {
      expect((await list(path, host)).length).toBe(length);
      return true;
    };
    await waitFor(`${path} on ${host.name}`, check, waitMaxMs);
  }
}

async function beside(name: string, work: () => Promise<unknown>, keepsLocks = true): Promise<void> {
  onTestFailed(() => void process.stderr.write(fabric.logs()));
  const { workMs, waitMs, failures } = await besideClients(servers.map(clientOf), waitMaxMs, work);
  const [took, waited] = [workMs, waitMs].map((ms) => (ms / 1000).toFixed(1));
  const peak = peakMiB(fabric.process(first).pid);
  process.stdout.write(
    `${name}, servers: ${servers.length}: took ${took} s, others waited ${waited} s, peak ${peak} MiB, ${failures.length} retries ${failures[0] ?? ""}\n`,
  );
  expect(waitMs, failures.at(-1)).toBeLessThan(waitMaxMs);
  expect(await list(`session/info/${witness}`)).toHaveLength(1);
  const [lock] = await list<{ Session?: string }>("kv/witness");
  expect(lock?.Session).toBe(keepsLocks ? witness : undefined);
}

async function restore(): Promise<void> {
  await beside("restore", () => sendLarge("PUT", "snapshot", archive), false);
  await expectEverywhere("kv/jobs/?keys", keys);
  await send("PUT", `kv/witness?acquire=${witness}`);
}

beforeAll(async () => {
  lab = new Lab();
  first = lab.addHost("s1", 1);
  servers = [first];
  await fabric.start(first);
  witness = await waitFor("a session", () => createSession({}));
  await send("PUT", `kv/witness?acquire=${witness}`);
  await write(keys, (at) => ({
    KV: { Verb: "set", Key: `jobs/${`${at}`.padStart(85, "0")}`, Value: "MQ==" },
  }));
  archive = await send("GET", "snapshot");
}, slow.timeout);

afterAll(async () => {
  await fabric.dispose();
  await lab.dispose();
});

function bulkChanges(): void {
  test("a folder is deleted", slow, async () => {
    await beside("delete a folder", () => send("DELETE", "kv/jobs/?recurse"));
    await expectEverywhere("kv/jobs/?keys", 0);
  });

  test("a snapshot is restored, and a transaction deletes its folder", slow, async () => {
    await restore();
    const operations = [
      { KV: { Verb: "delete-tree", Key: "jobs/" } },
      { KV: { Verb: "set", Key: "jobs/last", Value: "MQ==" } },
    ];
    await beside("delete in a transaction", () => sendLarge("PUT", "txn", operations));
    await expectEverywhere("kv/jobs/?keys", 1);
  });

  test.for(["release", "delete"])("a session with many locks ends with %s", slow, async (Behavior) => {
    const Session = await createSession({ Behavior });
    await write(locks, (at) => ({ KV: { Verb: "lock", Key: `${Behavior}/${at}`, Session } }));
    await beside(`end a session with ${Behavior}`, () => send("PUT", `session/destroy/${Session}`));
    await expectEverywhere(`kv/${Behavior}/?keys`, Behavior === "release" ? locks : 0);
    expect((await list<object>(`kv/${Behavior}/?recurse`)).some((entry) => "Session" in entry)).toBe(false);
    await send("DELETE", `kv/${Behavior}/?recurse`);
  });

  test("a node with many services fails its check, and is deregistered", slow, async () => {
    const node = { Node: "big", Address: "192.0.2.1" };
    await send("PUT", "catalog/register", node);
    await write(services, (at) => ({
      Service: {
        Verb: "set",
        Node: "big",
        Service: { ID: `web${at}`, Service: "web", Port: 1 + (at % 60_000) },
      },
    }));
    await write(services, (at) => ({
      Check: {
        Verb: "set",
        Check: { Node: "big", CheckID: `c${at}`, Name: "c", ServiceID: `web${at}`, Status: "passing" },
      },
    }));
    const dig = ["dig", "+short", "+tries=1", "@127.0.0.1", "-p", "8600", "web.service.consul"];
    const resolves = async (text: string) => {
      for (const host of servers) {
        const isRight = async () => {
          const { status, stdout } = await host.runAsync(dig);
          return (status === 0 && stdout.trim() === text) || undefined;
        };
        await waitFor(`DNS on ${host.name}`, isRight, waitMaxMs);
      }
    };
    await resolves(node.Address);
    await beside("fail a node", async () => {
      await send("PUT", "catalog/register", { ...node, Check: { Name: "host", Status: "critical" } });
      await resolves("");
    });
    await beside("deregister a node", () => send("PUT", "catalog/deregister", { Node: "big" }));
    await expectEverywhere("catalog/service/web", 0);
  });
}

describe("on SQLite", bulkChanges);

test("a large store moves to etcd", slow, async () => {
  await restore();
  const others = ["s2", "s3"].map((name) => lab.addHost(name, 1));
  await beside("grow to three servers", async () => {
    for (const host of others)
      await ready(fabric.launch(host, ...(await fabric.joinOptions(first))), slow.timeout);
    await waitFor("three voters", () => hasRecordedVoters(componentsOf(first), 3), 120_000);
  });
  servers.push(...others);
  await expectEverywhere("kv/jobs/?keys", keys);
});

describe("on three servers", bulkChanges);

test("a machine with many services is lost and forgotten", slow, async () => {
  const lost = servers.pop() ?? expect.fail("no server");
  const ids = Array.from({ length: agentServices }, (_, at) => `api${at}`).values();
  const register = async () => {
    for (const ID of ids) await send("PUT", "agent/service/register", { ID, Name: "api", Port: 80 }, lost);
  };
  await Promise.all(Array.from({ length: 32 }, register));
  const passing = (length: number) =>
    waitFor(
      `${length} passing instances`,
      async () => (await list("health/service/api?passing")).length === length,
      waitMaxMs,
    );
  await passing(agentServices);
  await beside("lose a machine", async () => {
    await fabric.kill(lost);
    await passing(0);
  });
  await beside("forget a machine", async () => {
    const forget = [...fabric.machine(first), ...first.heddle("forget", lost.name)];
    expect(await first.runAsync(forget, { timeoutMs: 2 * waitMaxMs })).toMatchObject({ status: 0 });
  });
  await expectEverywhere("catalog/service/api", 0);
});
