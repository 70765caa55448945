/**
 * Clients of Consul that never stop: writers, a counter with check-and-set, blocking queries, DNS lookups, and contenders for three
 * locks. `ConsulTraffic` runs this file as one process per host, and reads the events that they append to their journals.
 *
 * The clients judge nothing and hide no failure; they record it and go on. All times are those of the machine's monotonic clock, so
 * the events of different hosts can be compared.
 */
import { createSocket, type Socket } from "node:dgram";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { decode, encode } from "dns-packet";
import { messageOf } from "../../base/errors/index.ts";
import { type Background, runAsync } from "./command.ts";
import { ConsulConnection, isReset, nowMs, type Reply } from "./consul-connection.ts";
import type { Host } from "./host.ts";

export interface Span {
  readonly startMs: number;
  readonly endMs: number;
}

export interface TrafficEvent extends Span {
  /** Such as `c1 writer`. A client has at most one connection at a time. */
  readonly client: string;
  /**
   * - `answered`: a request that does not block.
   * - `written`, `counted`: an acknowledged write of the key, or of the counter's value, in `text`.
   * - `seen`: a blocking query has returned this value.
   * - `held`: the client took itself for the holder of the lock in `text` during this span. For the lock `command`, the span is only its end.
   * - `lost`: a session has ended without its client's wish. The span is its life.
   * - `reset`: a request got no answer, because its connection was reset.
   */
  readonly kind:
    | "answered"
    | "resolved"
    | "written"
    | "counted"
    | "seen"
    | "held"
    | "lost"
    | "reset"
    | "failed";
  readonly text: string;
}

export interface TrafficSpec {
  /** It must allow sessions, and writes below `traffic/`. */
  readonly token: string;
  readonly consul: string;
  /** Name → the only address that it must always have. */
  readonly names: Readonly<Record<string, string>>;
}

interface HostTraffic extends TrafficSpec {
  readonly host: string;
  /** The address of another host, which gets writes too. */
  readonly neighbour: string;
  readonly directory: string;
}

/** When this key changes, the holder of the lock `long` releases it and ends its session. */
export const stageKey = "traffic/stage";
export const counterKey = "traffic/counter";
export const writtenPrefix = "traffic/written/";

const pauseMs = 200;
const lookupTimeoutMs = 5000;

export class ConsulTraffic {
  readonly #journals: readonly string[];
  readonly #processes: readonly Background[];

  constructor(hosts: readonly Host[], directory: string, spec: TrafficSpec) {
    this.#journals = hosts.map(({ name }) => journalPath(directory, name));
    for (const path of this.#journals) writeFileSync(path, "");
    this.#processes = hosts.map((host, index) => {
      const neighbour = (hosts[(index + 1) % hosts.length] ?? host).address;
      const own: HostTraffic = { ...spec, host: host.name, neighbour, directory };
      return host.start([process.execPath, import.meta.filename, JSON.stringify(own)]);
    });
  }

  /** @throws if the process of a host has crashed */
  events(kind?: TrafficEvent["kind"]): TrafficEvent[] {
    for (const { stderr } of this.#processes)
      if (stderr) throw new Error(`the traffic has crashed: ${stderr}`);
    return this.#journals
      .flatMap((path) => readFileSync(path, "utf8").split("\n").slice(0, -1))
      .filter((line) => kind === undefined || line.includes(`"kind":"${kind}"`))
      .map((line) => JSON.parse(line));
  }

  /** The holders of locks record their spans before they exit. */
  async stop(): Promise<void> {
    await Promise.all(this.#processes.map((each) => each.stop()));
  }
}

function journalPath(directory: string, host: string): string {
  return join(directory, `traffic-${host}.jsonl`);
}

class Client {
  readonly #spec: HostTraffic;
  readonly #name: string;
  readonly #connection: ConsulConnection;

  constructor(spec: HostTraffic, role: string, address = "127.0.0.1") {
    this.#spec = spec;
    this.#name = `${spec.host} ${role}`;
    this.#connection = new ConsulConnection(address, spec.token);
  }

  record(kind: TrafficEvent["kind"], startMs: number, text = ""): void {
    const event: TrafficEvent = { client: this.#name, kind, startMs, endMs: nowMs(), text };
    appendFileSync(journalPath(this.#spec.directory, this.#spec.host), `${JSON.stringify(event)}\n`);
  }

  /** Returns undefined after a failure. @param expected the answers beside those of status 200 that are no failure */
  async send(line: string, body?: string, expected?: RegExp): Promise<Reply | undefined> {
    const startMs = nowMs();
    try {
      const reply = await this.#connection.send(line, body);
      const answer = `${reply.status} ${reply.text}`;
      if (reply.status !== 200 && !expected?.test(answer)) throw new Error(answer);
      if (!line.includes("index=")) this.record("answered", startMs);
      return reply;
    } catch (error) {
      this.record(isReset(error) ? "reset" : "failed", startMs, `${line}: ${messageOf(error)}`);
      await sleep(pauseMs);
      return undefined;
    }
  }

  /** Repeats a request that is safe to repeat, until it has an answer. */
  async insist(line: string, body?: string, expected?: RegExp): Promise<Reply> {
    return (await this.send(line, body, expected)) ?? this.insist(line, body, expected);
  }
}

/** The pauses vary, so that the clients do not fall into step. */
const pause = (times = 1) => sleep(times * pauseMs * (0.5 + Math.random()));

async function write(client: Client, prefix: string): Promise<void> {
  for (let number = 0; ; number++) {
    const key = `${writtenPrefix}${prefix}/${number}`;
    const startMs = nowMs();
    const reply = await client.send(`PUT /v1/kv/${key}`, key);
    if (reply) client.record(reply.text.trim() === "true" ? "written" : "failed", startMs, key);
    await pause();
  }
}

/** If two sides took writes at once, or one lost a write, two clients would count to the same value. */
async function count(client: Client): Promise<void> {
  for (;;) {
    const startMs = nowMs();
    const [{ Value, ModifyIndex }] = JSON.parse((await client.insist(`GET /v1/kv/${counterKey}`)).text);
    const next = `${Number(atob(Value)) + 1}`;
    const reply = await client.send(`PUT /v1/kv/${counterKey}?cas=${ModifyIndex}`, next);
    if (reply?.text.trim() === "true") client.record("counted", startMs, next);
    await pause(2);
  }
}

/** The wait outlasts a test, so a missed change stays missed. */
async function watch(client: Client, key: string, onValue?: (value: string) => void): Promise<void> {
  for (let index = 0; ;) {
    const startMs = nowMs();
    const reply = await client.insist(`GET /v1/kv/${key}?raw&index=${index}&wait=10m`);
    index = reply.index;
    client.record("seen", startMs, reply.text);
    onValue?.(reply.text);
  }
}

/** @param kept a socket for all queries, as a proxy has it; a resolver of libc opens one per query */
async function lookUp(client: Client, names: TrafficSpec["names"], kept?: Socket): Promise<void> {
  for (let id = 0; ;)
    for (const [name, address] of Object.entries(names)) {
      const socket = kept ?? createSocket("udp4");
      const startMs = nowMs();
      const answer = await addressesOf(socket, name, ++id & 0xffff);
      if (answer === address) client.record("resolved", startMs);
      else client.record("failed", startMs, `${name}: ${answer}`);
      if (!kept) socket.close();
      await sleep(pauseMs / 2);
    }
}

function addressesOf(socket: Socket, name: string, id: number): Promise<string> {
  return new Promise((resolve) => {
    const end = (answer: string) => {
      clearTimeout(timer);
      socket.removeAllListeners("message");
      resolve(answer);
    };
    const timer = setTimeout(end, lookupTimeoutMs, "no answer");
    socket.on("message", (bytes) => {
      const { id: answered, flags = 0, answers = [] } = decode(bytes);
      const addresses = answers.flatMap((record) => (record.type === "A" ? record.data : []));
      if (answered === id) end(addresses.join() || `no address, rcode ${flags & 15}`);
    });
    socket.send(encode({ id, type: "query", questions: [{ type: "A", name }] }), 8600, "127.0.0.1");
  });
}

/** Consul's words for a session that it does not have. */
const noSession = /^404 Session id|^500 .*invalid session/;

/** Takes the lock again and again, each time with a new session. @param termOf a holder releases the lock when this value changes */
async function contend(client: Client, lock: string, termOf: () => unknown): Promise<void> {
  const path = `/v1/kv/traffic/${lock}`;
  let heldSinceMs: number | undefined;
  const endHold = () => {
    if (heldSinceMs !== undefined) client.record("held", heldSinceMs, lock);
    heldSinceMs = undefined;
  };
  process.on("exit", endHold);
  for (;;) {
    const createdMs = nowMs();
    const { ID } = JSON.parse((await client.insist("PUT /v1/session/create", sessionJson)).text);
    let renewedMs = createdMs;
    let term = termOf();
    let isAlive = true;
    while (isAlive && (heldSinceMs === undefined || term === termOf())) {
      const isDue = nowMs() - renewedMs > renewEveryMs;
      if (isDue) renewedMs = nowMs();
      if (isDue || heldSinceMs === undefined) {
        const line = isDue ? `PUT /v1/session/renew/${ID}` : `PUT ${path}?acquire=${ID}`;
        const { status, text } = await client.insist(line, undefined, noSession);
        isAlive = status === 200;
        if (text.trim() === "true") {
          heldSinceMs = nowMs();
          term = termOf();
        }
      }
      await pause(2);
    }
    endHold();
    if (!isAlive) client.record("lost", createdMs, lock);
    await client.insist(`PUT ${path}?release=${ID}`, undefined, noSession);
    await client.insist(`PUT /v1/session/destroy/${ID}`);
    await pause();
  }
}

const sessionJson = JSON.stringify({ Name: "contender", TTL: "15s", LockDelay: "1s" });
const renewEveryMs = 5000;

/**
 * The child of `consul lock` takes a lock of the kernel too, which fails if another child has it. The child holds it itself, because
 * the command ends only that process before it releases a lost lock.
 */
async function contendByCommand(client: Client, { consul, token, directory }: HostTraffic): Promise<void> {
  const child = `exec 9>${join(directory, "command.lock")}; flock -n 9 || echo second holder; exec sleep 2`;
  for (;;) {
    const startMs = nowMs();
    const { status, stdout, stderr } = await runAsync([consul, "lock", "traffic/command", child], {
      env: { CONSUL_HTTP_TOKEN: token, SHELL: "/bin/sh" },
      timeoutMs: 600_000,
    });
    const output = `${stdout}${stderr}`.trim();
    if (output.includes("second holder")) client.record("failed", startMs, output);
    else if (status === 0) client.record("held", nowMs(), "command");
    else if (/connection reset by peer|: EOF$/.test(output)) client.record("reset", nowMs(), output);
    else client.record(/Lock lost|invalid session/.test(output) ? "lost" : "failed", startMs, output);
    await pause();
  }
}

if (import.meta.main) {
  const spec: HostTraffic = JSON.parse(process.argv[2] ?? "");
  const client = (role: string, address?: string) => new Client(spec, role, address);
  let stage = "";
  process.on("SIGTERM", () => process.exit(0));
  await Promise.all([
    write(client("writer"), `${spec.host}/local`),
    write(client("remote writer", spec.neighbour), `${spec.host}/remote`),
    count(client("counter")),
    watch(client("counter watcher"), counterKey),
    watch(client("stage watcher"), stageKey, (value) => {
      stage = value;
    }),
    lookUp(client("resolver"), spec.names),
    lookUp(client("resolver with one socket"), spec.names, createSocket("udp4")),
    contend(client("short contender"), "short", nowMs),
    contend(client("long contender"), "long", () => stage),
    contendByCommand(client("consul lock"), spec),
  ]);
}
