/**
 * The move of a real Consul site with ACLs, a client agent and three servers, for each number of keys: the first import, then rounds of
 * `switch` and `switch --back`. A client of the client agent writes a key every 20 ms meanwhile, and its longest
 * request is the wait.
 *
 * At last, a session with a TTL of 10 s holds a lock. A switch must then fit into 5 s, or be refused before it holds a request.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { tryRun } from "../lab/command.ts";
import { ConsulConnection, isReset, nowMs } from "../lab/consul-connection.ts";
import { ConsulSite } from "../lab/consul-site.ts";
import { consulProgram } from "./consul-agent.ts";
import { chosenRounds, type OwnOptions } from "./options.ts";
import { type BenchResult, type BenchRow, benchRow, machine } from "./result.ts";

const link = "bench";
const probeEveryMs = 20;
const renewEveryMs = 5000;
const valueBytes = 100;
/** Consul's limit. */
const operationsPerTransaction = 64;

export async function measureConsulMove(options: OwnOptions): Promise<BenchResult> {
  if (consulProgram) process.env["HEDDLE_TEST_CONSUL"] = consulProgram;
  const servers = Array.from({ length: Number(options["servers"] ?? 3) }, (_, index) => `s${index + 1}`);
  const rows: BenchRow[] = [];
  for (const keys of (options["keys"] ?? "1000,100000").split(",").map(Number)) {
    const site = await ConsulSite.open({
      hosts: [...servers, "c1"],
      consul: () => ({ client_addr: "0.0.0.0", performance: { raft_multiplier: 5 } }),
    });
    try {
      site.lab.plugIn(link, 1, [200]);
      const measured = await measureSite(site, keys, chosenRounds(options, 3));
      rows.push(...measured.map((row) => ({ ...row, metric: `keys_${keys}_${row.metric}` })));
    } finally {
      tryRun(["ip", "link", "delete", link]);
      await site.dispose();
    }
  }
  return { bench: "consul-move", machine: machine(), rows };
}

async function measureSite(site: ConsulSite, keys: number, rounds: number): Promise<BenchRow[]> {
  const figures = new Map<string, number[]>();
  const add = (metric: string, value: number) => figures.set(metric, [...(figures.get(metric) ?? []), value]);
  await fill(site, keys);
  await site.startHeddle();
  add("import_ms", await timeOf(() => site.move("import")));
  add("repeated_import_ms", await timeOf(() => site.move("import")));
  for (let round = 0; round < rounds; round++) {
    for (const [name, line] of switches) {
      const { result, waitMs, tookMs } = await whileProbing(site, () => site.move(line));
      add(`${name}_longest_wait_ms`, waitMs);
      add(`${name}_held_ms`, result.heldMs ?? Number.NaN);
      add(`${name}_command_ms`, tookMs);
    }
  }
  const plain = [...figures].map(([metric, heddle]) => benchRow({ metric, heddle, peers: {} }));
  return [...plain, ...(await measureWithShortSession(site))];
}

const switches = [
  ["switch", "switch"],
  ["back", "switch --back"],
] as const;

async function measureWithShortSession(site: ConsulSite): Promise<BenchRow[]> {
  const c1 = site.host("c1");
  const { ID } = await site.ask(c1, "PUT /v1/session/create", { TTL: "10s" });
  await site.ask(c1, `PUT /v1/kv/lock?acquire=${ID}`);
  const renewal = setInterval(() => void site.http(c1, `PUT /v1/session/renew/${ID}`), renewEveryMs);
  const rows: BenchRow[] = [];
  const add = (metric: string, value: number, budget?: number) =>
    rows.push(benchRow({ metric, heddle: [value], peers: {}, ...(budget !== undefined && { budget }) }));
  try {
    for (const [name, line] of switches) {
      const { result, waitMs } = await whileProbing(site, () => site.tryMove(line));
      const isRefused = result.stderr.includes("MOVE_REFUSED");
      process.stderr.write(result.stderr);
      add(`ttl_10s_${name}_refused`, Number(isRefused));
      add(`ttl_10s_${name}_aborted`, Number(result.status !== 0 && !isRefused), 0);
      add(`ttl_10s_${name}_longest_wait_ms`, waitMs, renewEveryMs);
      if (result.status !== 0) break;
    }
    add("ttl_10s_locks_lost", Number((await site.ask(c1, "GET /v1/kv/lock"))[0].Session !== ID), 0);
  } finally {
    clearInterval(renewal);
  }
  return rows;
}

/** The benchmark is a client on another machine of the same segment. */
function connect(site: ConsulSite, host = site.host("c1")): ConsulConnection {
  return new ConsulConnection(host.address, site.tokens.management);
}

async function send(connection: ConsulConnection, line: string, body?: string): Promise<void> {
  const { status, text } = await connection.send(line, body);
  if (status !== 200) throw new Error(`${line}: ${status} ${text}`);
}

async function fill(site: ConsulSite, keys: number): Promise<void> {
  const connection = connect(site, site.servers[0]);
  const Value = Buffer.alloc(valueBytes, "v").toString("base64");
  for (let first = 0; first < keys; first += operationsPerTransaction) {
    const operations = Array.from(
      { length: Math.min(operationsPerTransaction, keys - first) },
      (_, index) => ({
        KV: { Verb: "set", Key: `bench/${first + index}`, Value },
      }),
    );
    await send(connection, "PUT /v1/txn", JSON.stringify(operations));
  }
  connection.close();
}

/** A write whose connection the redirect resets is repeated, and both attempts count as one wait. */
async function whileProbing<T>(site: ConsulSite, work: () => Promise<T>) {
  const connection = connect(site);
  const write = () => send(connection, "PUT /v1/kv/probe", `${nowMs()}`);
  const done = new AbortController();
  const startMs = nowMs();
  let waitMs = 0;
  const probe = async () => {
    while (!done.signal.aborted) {
      const tookMs = await timeOf(() =>
        write().catch((error) => (isReset(error) ? write() : Promise.reject(error))),
      );
      waitMs = Math.max(waitMs, tookMs);
      await sleep(probeEveryMs);
    }
  };
  const [result] = await Promise.all([work().finally(() => done.abort()), probe()]);
  connection.close();
  return { result, waitMs, tookMs: nowMs() - startMs };
}

async function timeOf(work: () => Promise<unknown>): Promise<number> {
  const startMs = nowMs();
  await work();
  return nowMs() - startMs;
}
