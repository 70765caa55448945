/** The key in which Consul's clients list the sessions that hold a semaphore. Pure. */
import * as z from "zod";
import { parseJson } from "../../../base/text/index.ts";
import type { KvRecord } from "../../../registry/index.ts";

/** The flags that Consul's client libraries give that key. */
const semaphoreFlags = 0xe0f69a2baa414de0n;
const semaphoreShape = z.looseObject({ Holders: z.record(z.string(), z.unknown()) });

/** A waiter takes the slot of each listed session that holds no key, so the list must name a session's successor. */
export function withSuccessors(entry: KvRecord, successors: ReadonlyMap<string, string>): KvRecord {
  const semaphore = entry.flags === semaphoreFlags && semaphoreShape.safeParse(parseJson(entry.value)).data;
  if (!semaphore) return entry;
  const holders = Object.entries(semaphore.Holders).map(([id, held]) => [successors.get(id) ?? id, held]);
  if (holders.every(([id]) => Object.hasOwn(semaphore.Holders, String(id)))) return entry;
  const value = JSON.stringify({ ...semaphore, Holders: Object.fromEntries(holders) });
  return { ...entry, value: Buffer.from(value) };
}
