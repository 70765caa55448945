/**
 * The Consul operations that the store needs, through the npm client: keys with check-and-set, transactions and
 * blocking queries. Requests go first to the address that worked last, then to the others.
 *
 * Always holds: every request has a time limit. Reads are consistent (the leader is confirmed by a quorum), except for
 * blocking queries, which only signal when to read.
 */
import { EventEmitter } from "node:events";
import { Agent as HttpAgent } from "node:http";
import { Agent as HttpsAgent } from "node:https";
import Consul from "consul";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { tlsTrust } from "../../base/files/index.ts";
import { storeClosed } from "../core/state-store.ts";
import type { ConsulLimits } from "./limits.ts";
import { NameCache } from "./name-cache.ts";

export interface ConsulAccess {
  /** `HOST:PORT` */
  readonly addresses: readonly string[];
  readonly tls?: { readonly ca?: Buffer; readonly cert?: Buffer; readonly key?: Buffer };
  readonly token?: string;
}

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

interface Failure extends Error {
  readonly isResponse?: boolean;
  readonly isTimeout?: boolean;
  readonly response?: { readonly statusCode?: number; readonly body?: unknown };
}

/** Maximum number of operations in a Consul transaction. */
const operationsMax = 64;

export interface ConsulAgent {
  readonly address: string;
  readonly client: Consul;
  readonly name: NameCache;
}

type Use<Result> = (consul: Consul, common: object) => Promise<Result>;

export class ConsulApi {
  readonly agents: readonly ConsulAgent[];
  readonly #limits: ConsulLimits;
  readonly #ending = new AbortController();
  #first = 0;

  constructor({ addresses, tls, token }: ConsulAccess, limits: ConsulLimits) {
    this.#limits = limits;
    this.agents = addresses.map((address) => {
      const { hostname, port } = new URL(`http://${address}`);
      // The client would resolve an IPv6 address with its brackets; an option of the socket takes precedence over the
      // request's.
      const host = hostname.replace(/^\[(.*)\]$/, "$1");
      const name = new NameCache(host);
      const socket = { keepAlive: true, host, lookup: name.lookup };
      const client = new Consul({
        host: hostname,
        port: Number(port || 80),
        secure: tls !== undefined,
        agent: tls ? new HttpsAgent({ ...socket, ...tls, ...tlsTrust(tls.ca) }) : new HttpAgent(socket),
        defaults: { ...(token !== undefined && { token }) },
      });
      return { address, client, name };
    });
  }

  async get(key: string): Promise<string | undefined> {
    const row = await this.#ask(`read ${key}`, (consul, common) =>
      consul.kv.get({ key, consistent: true, ...common } as { key: string }),
    );
    return (row as Row | undefined)?.Value ?? undefined;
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
    const { Results: results } = await this.#txn("read the log", operations, { consistent: true });
    if (!results) return undefined;
    const rows = results.map(({ KV }) => KV).filter(({ Key }) => keys.includes(Key));
    return new Map(
      rows.map(({ Key, Value, ModifyIndex }) => [Key, { value: decodeValue(Value), index: ModifyIndex }]),
    );
  }

  async keys(prefix: string): Promise<readonly string[]> {
    const keys = await this.#ask(`list ${prefix}`, (consul, common) =>
      consul.kv.keys({ key: prefix, consistent: true, ...common } as { key: string }).catch(missingKeys),
    );
    return (keys as readonly string[] | undefined) ?? [];
  }

  /** Returns the keys below the prefix, each with Consul's index of its last change. */
  async indexes(prefix: string): Promise<ReadonlyMap<string, number>> {
    const rows = await this.#ask(`list ${prefix}`, (consul, common) =>
      consul.kv.get({ key: prefix, recurse: true, ...common }),
    );
    return new Map(
      ((rows ?? []) as unknown as readonly Row[]).map(({ Key, ModifyIndex }) => [Key, ModifyIndex]),
    );
  }

  /** Resolves when the key may have changed since the index, or after a time limit. */
  async blockOn(
    key: string,
    index: string,
    signal: AbortSignal,
  ): Promise<{ readonly index: string; readonly found?: Found }> {
    signal.throwIfAborted();
    const cancel = Object.assign(new EventEmitter(), { includeResponse: true });
    const onAbort = () => cancel.emit("cancel");
    signal.addEventListener("abort", onAbort, { once: true });
    try {
      const wait = `${this.#limits.waitMs}ms`;
      const options = { key, ctx: cancel, timeout: this.#limits.waitMs * 1.1 + 1000, index, wait };
      const answer = (await this.#ask(
        `wait for ${key}`,
        async (consul) => consul.kv.get(options).catch(missing),
        signal,
      )) as unknown as readonly [{ headers: Record<string, string> }, Row | undefined];
      const row = answer[1];
      const reached = answer[0].headers["x-consul-index"] ?? "0";
      if (typeof row?.Value !== "string") return { index: reached };
      return { index: reached, found: { value: row.Value, index: row.ModifyIndex } };
    } finally {
      signal.removeEventListener("abort", onAbort);
    }
  }

  /** Creates the key unless it exists. */
  async create(key: string, value: string): Promise<boolean> {
    return (await this.#put({ key, value, cas: 0 })) === true;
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
    await this.#put({ key, value });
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
    for (const { client } of this.agents) (client as Consul & { destroy(): void }).destroy();
  }

  #put(options: { key: string; value: string; cas?: number }): Promise<unknown> {
    return this.#ask(`write ${options.key}`, (consul, common) => consul.kv.set({ ...options, ...common }));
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
  #txn(action: string, operations: readonly object[], options: object = {}): Promise<Results> {
    const body = operations.map((operation) => ({ KV: operation }));
    return this.#ask(action, async (consul, common) => {
      const conflict = (error: Failure): Results => {
        if (error.response?.statusCode !== 409) throw error;
        const errors = errorsOf(error.response.body);
        // Consul's transactions report a missing permission as a conflict.
        const denial = errors.find(({ What = "" }) => /permission denied/i.test(What));
        if (denial) throw denied(action, denial.What, error);
        return { Errors: errors };
      };
      const answer = consul.transaction.create(body as never, { ...options, ...common } as never);
      return (await answer.catch(conflict)) as Results;
    });
  }

  /** Tries each address once. @throws STORE_UNAVAILABLE, STORE_DENIED */
  async #ask<Result>(action: string, use: Use<Result>, signal?: AbortSignal): Promise<Result> {
    let last: Failure | undefined;
    const first = this.#first;
    for (let tried = 0; tried < this.agents.length; tried++) {
      const at = (first + tried) % this.agents.length;
      try {
        return await this.#askAgent(this.agents[at] as ConsulAgent, use);
      } catch (error) {
        if (isFabricError(error)) throw error;
        last = error as Failure;
        if (last.response?.statusCode === 403) throw denied(action, last.response.body, last);
        if (this.#ending.signal.aborted) throw storeClosed(`${action} of Consul`);
        if (signal?.aborted) break;
        // Concurrent requests fail at the same agent, and must not skip the next one.
        if (this.#first === at) this.#first = (at + 1) % this.agents.length;
      }
    }
    throw new FabricError("STORE_UNAVAILABLE", `${action} of Consul: ${last?.message ?? "no response"}`, {
      fix: "check its agents and the network",
      cause: last,
    });
  }

  /** Repeats a request that timed out with more time, if the agent responds to a small one: the path is only slow. */
  async #askAgent<Result>({ client, name }: ConsulAgent, use: Use<Result>): Promise<Result> {
    const { attemptTimeoutMs, responseTimeoutMs, slowTimeoutMs } = this.#limits;
    await name.known();
    this.#ending.signal.throwIfAborted();
    try {
      return await use(client, { timeout: attemptTimeoutMs });
    } catch (error) {
      if (!(error as Failure).isTimeout) throw error;
      const leader = await client.status.leader({ timeout: responseTimeoutMs } as never).catch(() => "");
      if (!leader) throw error;
      return use(client, { timeout: slowTimeoutMs });
    }
  }
}

function checkOf({ key, index }: Guard): object {
  return index === undefined
    ? { Verb: "check-not-exists", Key: key }
    : { Verb: "check-index", Key: key, Index: index };
}

function denied(action: string, why: unknown, cause: Error): FabricError {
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

function errorsOf(body: unknown): NonNullable<Results["Errors"]> {
  return (typeof body === "object" ? (body as Results | null)?.Errors : undefined) ?? [];
}

function notApplied(action: string): FabricError {
  return new FabricError(
    "STORE_UNAVAILABLE",
    `${action} of Consul: the request was refused without a reason`,
    { fix: "check Consul's log" },
  );
}

/** A missing key also has an index. */
function missing(error: Failure): never {
  if (error.response?.statusCode === 404) return [error.response, undefined] as never;
  throw error;
}

function missingKeys(error: Failure): string[] {
  if (error.response?.statusCode === 404) return [];
  throw error;
}
