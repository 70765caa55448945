/** Reads Consul's keys and sessions. Every read is confirmed by Consul's leader. */
import { setImmediate as nextTurn } from "node:timers/promises";
import * as z from "zod";
import { BodyFields, readSession } from "../../../api/index.ts";
import type { KvRecord, SessionSpec } from "../../../registry/index.ts";
import { assertWhole, type ConsulApi, type Json, read } from "../consul-api.ts";
import { consulMoveLimits } from "../limits.ts";
import type { KeysMark } from "./move-record.ts";

export interface ConsulKey extends KvRecord {
  readonly modifyIndex: number;
}

export interface ConsulKeys {
  readonly index: number;
  readonly keys: readonly ConsulKey[];
  /** The names that are not UTF-8, as Consul shows them. */
  readonly garbled: readonly string[];
}

interface KeyJson {
  readonly Key: string;
  readonly Value: string | null;
  readonly Flags: number | string;
  readonly LockIndex: number;
  readonly Session?: string;
  readonly ModifyIndex: number;
}

/**
 * Consul has no list of changes, so this reads all keys. Each step over all of them has its own turn, because agents leave a
 * server that is silent for `silenceMinMs`, and their writes in progress then fail.
 * @throws MOVE_CONSUL_UNREACHABLE, MOVE_REQUEST_REFUSED
 */
export async function readAllKeys(consul: ConsulApi): Promise<ConsulKeys> {
  const { index, text } = await readIndexed(consul, "/v1/kv/?recurse&consistent");
  await nextTurn();
  // The flags of locks exceed 2^53. A quote inside a string has a backslash, so only the field matches.
  const listed: readonly KeyJson[] = JSON.parse(text.replaceAll(/"Flags": ?(\d{16,})/g, '"Flags":"$1"'));
  await nextTurn();
  const keys = listed.map(({ Key, Value, Flags, LockIndex, Session, ModifyIndex }) => ({
    key: Key,
    value: Buffer.from(Value ?? "", "base64"),
    flags: BigInt(Flags),
    lockIndex: LockIndex,
    modifyIndex: ModifyIndex,
    ...(Session && { session: Session }),
  }));
  // Go writes this escape only for invalid bytes.
  const garbled = [
    ...(text.includes("\\ufffd") ? text : "").matchAll(
      /"Key": ?("(?:[^"\\]|\\[^u]|\\u(?!fffd))*\\ufffd(?:[^"\\]|\\.)*")/g,
    ),
  ];
  await nextTurn();
  return { index, keys, garbled: garbled.map(([, name = ""]) => JSON.parse(name)) };
}

/** A missing key has the index of the last change to any key, and costs Consul no scan. */
export async function readKeysIndex(consul: ConsulApi): Promise<number> {
  return (await readIndexed(consul, `/v1/kv/${crypto.randomUUID()}?consistent`)).index;
}

async function readIndexed(consul: ConsulApi, path: string) {
  const answer = await consul.request("GET", path);
  const index = Number(answer.headers["x-consul-index"]);
  // Only the answer for a missing key has both that status and an index.
  const { status, text } = assertWhole(consul, path, answer, index > 0 ? 404 : 200);
  return { index, text: status === 404 ? "[]" : text };
}

export function markOf({ index, keys }: ConsulKeys): KeysMark {
  return { index, neverLocked: keys.filter(({ lockIndex }) => lockIndex === 0).length };
}

export interface ConsulSession extends SessionSpec {
  readonly createIndex: number;
}

const sessionsShape = z.array(z.looseObject({ ID: z.string(), CreateIndex: z.number() })).nullable();

/** Returns the sessions by ID. */
export async function readSessions(consul: ConsulApi): Promise<ReadonlyMap<string, ConsulSession>> {
  const sessions = (await read(consul, "/v1/session/list?consistent", sessionsShape)) ?? [];
  const specOf = (json: Json) => readSession(BodyFields.of(json, ""), "", []);
  return new Map(sessions.map((json) => [json.ID, { ...specOf(json), createIndex: json.CreateIndex }]));
}

export const txnOperationsMax = 64;
const noSession = "00000000-0000-0000-0000-000000000000";

/**
 * Returns those of the free keys that nobody can lock yet, because their last holder may not have noticed its loss. Consul shows
 * that only by refusing a lock. The session of these attempts does not exist, so they change nothing.
 */
export async function delayedKeys(consul: ConsulApi, free: readonly string[]): Promise<readonly string[]> {
  const delayed: string[] = [];
  const probed = free.slice(0, consulMoveLimits.lockDelayProbesMax);
  for (let start = 0; start < probed.length; start += txnOperationsMax) {
    const keys = probed.slice(start, start + txnOperationsMax);
    const attempts = keys.map((Key) => ({ KV: { Verb: "lock", Key, Session: noSession } }));
    const answer = await consul.request("PUT", "/v1/txn", JSON.stringify(attempts));
    const { text } = assertWhole(consul, "/v1/txn", answer, 409);
    const errors: readonly { OpIndex: number; What: string }[] = JSON.parse(text).Errors ?? [];
    delayed.push(
      ...errors.flatMap(({ OpIndex, What }) => (What.endsWith("lock delay") && keys[OpIndex]) || []),
    );
  }
  return delayed;
}
