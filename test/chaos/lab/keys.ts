/**
 * Key/value clients that each use one agent, and record the call and return times of their operations on this
 * process's clock. A client runs one operation at a time, except for bursts, whose writes form groups at the server.
 * Values are unique, so a key and its ModifyIndex identify a value, and a check-and-set by index equals one by value.
 * A key is retired after `lostMax` lost responses, because each may double the linearizability search.
 */
import type { ApiClient, ClientResponse } from "../../../api/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { pick, type Random } from "../../fuzz/mutate.ts";
import type { Operation, Value } from "../linearizable.ts";
import { nowMs, wait } from "./wait.ts";

const lostMax = 6;
/** A key is retired after this many operations. */
const operationsMax = 400;
const calmBurstsMax = 50;
const usualKinds = [
  "get",
  "get",
  "get",
  "put",
  "put",
  "cas",
  "cas",
  "cas",
  "delete",
  "log",
  "burst",
] as const;

/** `watch` is a blocking query for a change of the value that the client has seen last. */
type Kind = (typeof usualKinds)[number] | "watch";

export interface KeysOptions {
  /** The operations from which a client draws. */
  readonly kinds?: readonly [Kind, ...Kind[]];
  /** The start of the registers' keys, below which the store must be empty. */
  readonly prefix?: string;
}

export type Outcome = "ok" | "fail" | "unknown";

/** Wall times of an operation's call and return. */
export interface Attempt {
  readonly kind: string;
  readonly outcome: Outcome;
  readonly invokedMs: number;
  readonly returnedMs: number;
}

/** Counts operations by kind and outcome. */
export class Tally {
  readonly attempts: Attempt[] = [];

  add(kind: string, outcome: Outcome, invokedMs: number): void {
    this.attempts.push({ kind, outcome, invokedMs, returnedMs: nowMs() });
  }

  get counts(): Readonly<Record<string, Readonly<Record<Outcome, number>>>> {
    const counts: Record<string, Record<Outcome, number>> = {};
    for (const { kind, outcome } of this.attempts) {
      counts[kind] ??= { ok: 0, fail: 0, unknown: 0 };
      counts[kind][outcome]++;
    }
    return counts;
  }
}

/**
 * Returns the response, "fail" if the operation definitely had no effect, or "unknown". A server error counts
 * as "unknown", because the store may have applied the operation.
 */
export async function attempt(
  send: () => Promise<ClientResponse>,
): Promise<ClientResponse | "fail" | "unknown"> {
  try {
    const response = await send();
    return response.status >= 500 ? "unknown" : response;
  } catch (error) {
    if (!(error instanceof FabricError)) throw error;
    const { cause } = error as { cause?: { code?: unknown } };
    const neverSent = cause?.code === "ECONNREFUSED" || cause?.code === "ENOENT";
    return neverSent ? "fail" : "unknown";
  }
}

/** A key that several clients use at once. */
export interface Register {
  readonly key: string;
  readonly history: Operation[];
  lost: number;
}

interface Seen {
  readonly value: Value;
  /** ModifyIndex; 0: no such key. */
  readonly index: number;
}

export class Keys {
  readonly tally: Tally;
  readonly registers: Register[] = [];
  /** Key → value of acknowledged writes. Each key is written once. */
  readonly acknowledged = new Map<string, string>();
  /** Violations of the rule that a key has one value per ModifyIndex. */
  readonly twoOfOneIndex: string[] = [];
  /** Violations of the rule that each key has its own CreateIndex. */
  readonly twoCreatedAtOnce: string[] = [];
  /** The ModifyIndexes that were seen at several keys, which proves that writes have shared a transaction. */
  readonly groups = new Set<number>();
  readonly #keyModifiedAt = new Map<number, string>();
  readonly #keyCreatedAt = new Map<number, string>();
  readonly #active: Register[] = [];
  readonly #indexes = new Map<string, Value>();
  readonly #kinds: readonly [Kind, ...Kind[]];
  readonly #prefix: string;
  #values = 0;
  #reads = 0;
  #ending = false;

  constructor(
    tally: Tally,
    registers: number,
    { kinds = usualKinds, prefix = "register/" }: KeysOptions = {},
  ) {
    this.tally = tally;
    this.#kinds = kinds;
    this.#prefix = prefix;
    for (let index = 0; index < registers; index++) this.#active.push(this.#newRegister());
  }

  end(): void {
    this.#ending = true;
  }

  /** Runs until `end`, or for the given number of turns. */
  async client(api: ApiClient, random: Random, turns = Number.POSITIVE_INFINITY): Promise<void> {
    const seen = new Map<Register, Seen>();
    for (let turn = 0; turn < turns && !this.#ending; turn++) {
      const at = random(this.#active.length);
      const register = this.#active[at];
      if (!register) throw new Error("there are registers");
      if (register.lost >= lostMax || register.history.length >= operationsMax) {
        this.#active[at] = this.#newRegister();
        continue;
      }
      const kind = pick(random, this.#kinds);
      const invokedMs = nowMs();
      const outcome = await this.#do(kind, api, register, seen);
      this.tally.add(kind, outcome, invokedMs);
      await wait(outcome === "ok" ? 10 + random(60) : 100 + random(200));
    }
  }

  /** A short run on a slow machine may see no group among its faults. The history then gets one on the calm fabric. */
  async formGroup(api: ApiClient): Promise<void> {
    if (this.groups.size > 0) return;
    for (const at of this.#active.keys()) this.#active[at] = this.#newRegister();
    for (let bursts = 0; bursts < calmBurstsMax && this.groups.size === 0; bursts++)
      await this.#burst(api, new Map());
  }

  /**
   * Adds a final read to the history of every register, and returns the acknowledged values that are missing.
   */
  async readAll(api: ApiClient): Promise<readonly string[]> {
    for (const register of this.registers)
      if ((await this.#get(api, register, new Map())) !== "ok")
        throw new Error(`read ${register.key}: no answer`);
    const missing: string[] = [];
    for (const [key, value] of this.acknowledged) {
      const found = (await api.kvGet(key))?.toString();
      if (found !== value) missing.push(`${key} is ${found ?? "gone"}, not ${value}`);
    }
    return missing;
  }

  /** Reads outside of a client's turns. Without a query, default and consistent reads alternate. */
  read(api: ApiClient, register: Register, query?: string): Promise<Outcome> {
    return this.#get(api, register, new Map(), query);
  }

  /** Writes a new value outside of a client's turns. */
  write(api: ApiClient, register: Register): Promise<Outcome> {
    return this.#write(api, register, this.#newValue());
  }

  #do(kind: Kind, api: ApiClient, register: Register, seen: Map<Register, Seen>): Promise<Outcome> {
    if (kind === "get") return this.#get(api, register, seen);
    if (kind === "put") return this.#write(api, register, this.#newValue());
    if (kind === "delete") return this.#write(api, register, undefined);
    if (kind === "log") return this.#log(api);
    if (kind === "burst") return this.#burst(api, seen);
    const before = seen.get(register);
    if (kind === "watch") return this.#get(api, register, seen, `?index=${before?.index || 1}&wait=300ms`);
    return before ? this.#cas(api, register, before) : this.#get(api, register, seen);
  }

  async #get(
    api: ApiClient,
    register: Register,
    seen: Map<Register, Seen>,
    query?: string,
  ): Promise<Outcome> {
    const invokedMs = performance.now();
    // Default reads promise the same as consistent ones, so both are part of one history.
    const mode = query ?? (this.#reads++ % 2 === 0 ? "" : "?consistent");
    const answer = await attempt(() => api.exchange("GET", `/v1/kv/${register.key}${mode}`));
    // A read without a response proves nothing.
    if (typeof answer === "string" || (answer.status !== 200 && answer.status !== 404)) return "fail";
    const [entry] =
      answer.status === 404
        ? []
        : (JSON.parse(answer.body.toString()) as {
            Value: string;
            CreateIndex: number;
            ModifyIndex: number;
          }[]);
    const value = entry && Buffer.from(entry.Value, "base64").toString();
    register.history.push({ kind: "read", value, invokedMs, returnedMs: performance.now() });
    seen.set(register, { value, index: entry?.ModifyIndex ?? 0 });
    if (entry) {
      const name = `${register.key}@${entry.ModifyIndex}`;
      const other = this.#indexes.get(name) ?? value;
      if (other !== value) this.twoOfOneIndex.push(`${name} was ${other} and ${value}`);
      this.#indexes.set(name, value);
      if (noteKey(this.#keyModifiedAt, entry.ModifyIndex, register.key)) this.groups.add(entry.ModifyIndex);
      const twin = noteKey(this.#keyCreatedAt, entry.CreateIndex, register.key);
      if (twin) this.twoCreatedAtOnce.push(`${twin} and ${register.key} at ${entry.CreateIndex}`);
    }
    return "ok";
  }

  async #write(api: ApiClient, register: Register, value: Value): Promise<Outcome> {
    const invokedMs = performance.now();
    const [method, body] = value === undefined ? (["DELETE", undefined] as const) : (["PUT", value] as const);
    const answer = await attempt(() => api.exchange(method, `/v1/kv/${register.key}`, body));
    if (answer === "fail" || (answer !== "unknown" && answer.status !== 200)) return "fail";
    const returnedMs = answer === "unknown" ? undefined : performance.now();
    register.history.push({ kind: "write", value, invokedMs, returnedMs });
    return settled(register, returnedMs);
  }

  async #cas(api: ApiClient, register: Register, { value: expected, index }: Seen): Promise<Outcome> {
    const value = this.#newValue();
    const invokedMs = performance.now();
    const answer = await attempt(() => api.exchange("PUT", `/v1/kv/${register.key}?cas=${index}`, value));
    if (answer === "fail" || (answer !== "unknown" && answer.status !== 200)) return "fail";
    const returnedMs = answer === "unknown" ? undefined : performance.now();
    const swapped = answer === "unknown" ? undefined : answer.body.toString() === "true";
    register.history.push({ kind: "cas", expected, value, swapped, invokedMs, returnedMs });
    return settled(register, returnedMs);
  }

  /** Writes all registers at once, and reads them. */
  async #burst(api: ApiClient, seen: Map<Register, Seen>): Promise<Outcome> {
    const registers = this.#active.filter(({ lost }) => lost < lostMax);
    const outcomes = await Promise.all(
      registers.map((register) => this.#write(api, register, this.#newValue())),
    );
    await Promise.all(registers.map((register) => this.#get(api, register, seen)));
    return outcomes.find((outcome) => outcome !== "ok") ?? (registers.length > 0 ? "ok" : "fail");
  }

  /** Writes a unique key, so that a lost write can be found by a plain lookup. */
  async #log(api: ApiClient): Promise<Outcome> {
    const value = this.#newValue();
    const key = `log/${value}`;
    const answer = await attempt(() => api.exchange("PUT", `/v1/kv/${key}`, value));
    if (typeof answer === "string") return answer;
    if (answer.status !== 200) return "fail";
    this.acknowledged.set(key, value);
    return "ok";
  }

  #newRegister(): Register {
    const register: Register = { key: `${this.#prefix}${this.registers.length}`, history: [], lost: 0 };
    this.registers.push(register);
    return register;
  }

  #newValue(): string {
    return `v${++this.#values}`;
  }
}

/** Returns another key that was noted at the same index before. */
function noteKey(keys: Map<number, string>, index: number, key: string): string | undefined {
  const first = keys.get(index) ?? key;
  keys.set(index, first);
  return first === key ? undefined : first;
}

function settled(register: Register, returnedMs: number | undefined): Outcome {
  if (returnedMs === undefined) register.lost++;
  return returnedMs === undefined ? "unknown" : "ok";
}
