/**
 * The Consul operations that the store needs: keys with check-and-set, transactions and
 * blocking queries. Requests go first to the address that worked last, then to the others.
 *
 * Always holds: every request has a time limit. Reads are consistent (the leader is confirmed by a quorum), except for
 * blocking queries, which only signal when to read.
 */
import { FabricError, messageOf } from "../../base/errors/index.ts";
import { HttpTimeout } from "../../base/http/index.ts";
import { storeClosed } from "../core/state-store.ts";
import {
  type ConsulAccess,
  ConsulAgent,
  type ConsulAnswer,
  ConsulRefusal,
  type ConsulRequest,
} from "./consul-agent.ts";
import type { ConsulLimits } from "./limits.ts";

interface Row {
  readonly Key: string;
  readonly Value: string | null;
  readonly ModifyIndex: number;
}

export interface Found {
  readonly value: string;
  /** Consul's index of the last change. */
  readonly index: number;
}

interface Results {
  readonly Results?: readonly { readonly KV: Row }[] | null;
  /** Why the transaction did not apply; OpIndex counts the operations from 0. */
  readonly Errors?: readonly { readonly OpIndex: number; readonly What?: string }[] | null;
}

/** The known version of a key; without an index the key did not exist. */
export interface Guard {
  readonly key: string;
  readonly index: number | undefined;
}

/** Maximum number of operations in a Consul transaction. */
const operationsMax = 64;

export class ConsulApi {
  readonly agents: readonly ConsulAgent[];
  readonly #limits: ConsulLimits;
  readonly #ending = new AbortController();
  #first = 0;

  constructor(access: ConsulAccess, limits: ConsulLimits) {
    this.#limits = limits;
    this.agents = access.addresses.map((address) => new ConsulAgent(address, access));
  }

  async get(key: string): Promise<string | undefined> {
    const value = (await this.#read<Row>(`read ${key}`, key, "consistent=1")).json?.[0]?.Value;
    return typeof value === "string" ? decodeValue(value) : undefined;
  }

  /** Reads these keys in one consistent snapshot; missing keys are left out. */
  async together(keys: readonly string[]): Promise<ReadonlyMap<string, Found>> {
    const found = await this.togetherIf([], keys);
    if (!found) throw notApplied("read the log");
    return found;
  }

  /** Like `together`, but returns undefined unless all guards are unchanged. */
  async togetherIf(
    guards: readonly Guard[],
    keys: readonly string[],
  ): Promise<ReadonlyMap<string, Found> | undefined> {
    const reads = keys.map((key) => ({ Verb: "get-tree", Key: key }));
    const operations = [...guards.map(checkOf), ...reads];
    const { Results: results } = await this.#txn("read the log", operations, "?consistent=1");
    if (!results) return undefined;
    const rows = results.map(({ KV }) => KV).filter(({ Key }) => keys.includes(Key));
    return new Map(
      rows.map(({ Key, Value, ModifyIndex }) => [Key, { value: decodeValue(Value), index: ModifyIndex }]),
    );
  }

  async keys(prefix: string): Promise<readonly string[]> {
    return (await this.#read<string>(`list ${prefix}`, prefix, "keys=true&consistent=1")).json ?? [];
  }

  /** Returns the keys below the prefix, each with Consul's index of its last change. */
  async indexes(prefix: string): Promise<ReadonlyMap<string, number>> {
    const { json: rows = [] } = await this.#read<Row>(`list ${prefix}`, prefix, "recurse=true");
    return new Map(rows.map(({ Key, ModifyIndex }) => [Key, ModifyIndex]));
  }

  /** Resolves when the key may have changed since the index, or after a time limit. */
  async blockOn(
    key: string,
    index: string,
    signal: AbortSignal,
  ): Promise<{ readonly index: string; readonly found?: Found }> {
    signal.throwIfAborted();
    const { waitMs } = this.#limits;
    const more = { timeoutMs: waitMs * 1.1 + 1000, signal };
    const answer = await this.#read<Row>(`wait for ${key}`, key, `index=${index}&wait=${waitMs}ms`, more);
    const row = answer.json?.[0];
    if (typeof row?.Value !== "string") return { index: answer.index };
    return { index: answer.index, found: { value: decodeValue(row.Value), index: row.ModifyIndex } };
  }

  /** Creates the key unless it exists. */
  async create(key: string, value: string): Promise<boolean> {
    return (await this.#put(key, value, "?cas=0")).json === true;
  }

  /**
   * Creates the key if it does not exist and all guards are unchanged. Returns its index, or undefined. `replaced` is a
   * key that gets another value in the same transaction.
   */
  async createGuarded(
    key: string,
    value: string,
    guards: readonly Guard[],
    replaced?: { readonly key: string; readonly value: string },
  ): Promise<number | undefined> {
    const operations = [
      ...guards.map(checkOf),
      { Verb: "cas", Key: key, Index: 0, Value: encodeValue(value) },
      ...(replaced ? [{ Verb: "set", Key: replaced.key, Value: encodeValue(replaced.value) }] : []),
    ];
    const { Results: results } = await this.#txn("append to the log", operations);
    return results?.find(({ KV }) => KV.Key === key)?.KV.ModifyIndex;
  }

  /** Replaces a value that was read before, if all guards are unchanged. */
  async replace({ key, index }: Guard, value: string, guards: readonly Guard[]): Promise<boolean> {
    const put = { Verb: "cas", Key: key, Index: index ?? 0, Value: encodeValue(value) };
    const { Results: results } = await this.#txn(`write ${key}`, [...guards.map(checkOf), put]);
    return Boolean(results);
  }

  async set(key: string, value: string): Promise<void> {
    await this.#put(key, value);
  }

  async delete(keys: readonly string[]): Promise<void> {
    const operations = keys.map((key) => ({ Verb: "delete", Key: key }));
    for (let start = 0; start < operations.length; start += operationsMax)
      await this.#txn("trim the log", operations.slice(start, start + operationsMax));
  }

  /** Sets the value of those keys that exist, and returns them. */
  async rewrite(keys: readonly string[], value: string): Promise<ReadonlySet<string>> {
    const Value = encodeValue(value);
    return this.#each("renew leases", keys, (Key) => [
      // Fails when the key does not exist.
      { Verb: "get", Key },
      { Verb: "set", Key, Value },
    ]);
  }

  /** Deletes the keys that have not changed since the index, and returns them. */
  async deleteUnchanged(keys: ReadonlyMap<string, number>): Promise<ReadonlySet<string>> {
    return this.#each("end leases", [...keys.keys()], (Key) => [
      { Verb: "delete-cas", Key, Index: keys.get(Key) },
    ]);
  }

  close(): void {
    this.#ending.abort();
    for (const agent of this.agents) agent.close();
  }

  #read<Item>(action: string, key: string, query: string, more: Partial<ConsulRequest> = {}) {
    return this.#ask<readonly Item[]>(action, {
      path: `kv/${encodeURIComponent(key)}?${query}`,
      expected: 404,
      ...more,
    });
  }

  #put(key: string, body: string, query = "") {
    return this.#ask<boolean>(`write ${key}`, { path: `kv/${encodeURIComponent(key)}${query}`, body });
  }

  /** Runs each key's operations, skipping keys that Consul refuses. Returns the keys that succeeded. */
  async #each(
    action: string,
    keys: readonly string[],
    operationsOf: (key: string) => readonly object[],
  ): Promise<ReadonlySet<string>> {
    const done = new Set<string>();
    let left = keys;
    while (left.length > 0) {
      const perKey = operationsOf(left[0] as string).length;
      const group = left.slice(0, Math.floor(operationsMax / perKey));
      const { Results: results, Errors: errors } = await this.#txn(action, group.flatMap(operationsOf));
      const refused = new Set(errors?.map(({ OpIndex }) => group[Math.floor(OpIndex / perKey)]));
      if (results === undefined && !group.some((key) => refused.has(key))) throw notApplied(action);
      if (refused.size === 0) for (const key of group) done.add(key);
      left = left.filter((key) => !refused.has(key) && !done.has(key));
    }
    return done;
  }

  /** Returns no results when the transaction did not apply. */
  async #txn(action: string, operations: readonly object[], query = ""): Promise<Results> {
    const body = JSON.stringify(operations.map((operation) => ({ KV: operation })));
    const { status, json } = await this.#ask<Results | null>(action, {
      path: `txn${query}`,
      body,
      expected: 409,
    });
    if (status === 200) return json ?? {};
    const errors = json?.Errors ?? [];
    // Consul's transactions report a missing permission as a conflict.
    const denial = errors.find(({ What = "" }) => /permission denied/i.test(What));
    if (denial) throw denied(action, denial.What);
    return { Errors: errors };
  }

  /** Tries each address once. @throws STORE_UNAVAILABLE, STORE_DENIED */
  async #ask<Json>(action: string, request: ConsulRequest): Promise<ConsulAnswer<Json>> {
    let last: unknown = new Error("no response");
    const first = this.#first;
    for (let tried = 0; tried < this.agents.length; tried++) {
      const at = (first + tried) % this.agents.length;
      try {
        return await this.#askAgent(this.agents[at] as ConsulAgent, request);
      } catch (error) {
        last = error;
        if (error instanceof ConsulRefusal && error.status === 403)
          throw denied(action, error.message, error);
        if (this.#ending.signal.aborted) throw storeClosed(`${action} of Consul`);
        if (request.signal?.aborted) break;
        // Concurrent requests fail at the same agent, and must not skip the next one.
        if (this.#first === at) this.#first = (at + 1) % this.agents.length;
      }
    }
    throw new FabricError("STORE_UNAVAILABLE", `${action} of Consul: ${messageOf(last)}`, {
      fix: "check its agents and the network",
      cause: last,
    });
  }

  /** Repeats a request that timed out with more time, if the agent responds to a small one: the path is only slow. */
  async #askAgent<Json>(agent: ConsulAgent, request: ConsulRequest): Promise<ConsulAnswer<Json>> {
    const { attemptTimeoutMs, responseTimeoutMs, slowTimeoutMs } = this.#limits;
    await agent.name.known();
    this.#ending.signal.throwIfAborted();
    try {
      return await agent.ask({ timeoutMs: attemptTimeoutMs, ...request });
    } catch (error) {
      if (!(error instanceof HttpTimeout && (await agent.leader(responseTimeoutMs).catch(() => ""))))
        throw error;
      return agent.ask({ timeoutMs: slowTimeoutMs, ...request });
    }
  }
}

function checkOf({ key, index }: Guard): object {
  return index === undefined
    ? { Verb: "check-not-exists", Key: key }
    : { Verb: "check-index", Key: key, Index: index };
}

function denied(action: string, why: unknown, cause?: Error): FabricError {
  return new FabricError("STORE_DENIED", `${action} of Consul: ${String(why)}`, {
    fix: "grant the token of --store-secret the prefix",
    cause,
  });
}

function encodeValue(value: string): string {
  return Buffer.from(value).toString("base64");
}

function decodeValue(value: string | null): string {
  return Buffer.from(value ?? "", "base64").toString();
}

function notApplied(action: string): FabricError {
  return new FabricError(
    "STORE_UNAVAILABLE",
    `${action} of Consul: the request was refused without a reason`,
    { fix: "check Consul's log" },
  );
}
