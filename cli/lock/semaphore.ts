/**
 * A lock with several holders. Each contender's session holds `PREFIX/SESSION`. The value of `PREFIX/.lock` has the limit
 * and the holders, and changes only by compare-and-set. A holder counts while its own key is held, so the slot of a
 * crashed process is free when its session ends.
 *
 * Source: consul/api, semaphore.go.
 */

import { FabricError } from "../../base/errors/index.ts";
import { count } from "../../base/text/index.ts";
import {
  type Contender,
  isSemaphore,
  keyPath,
  type LockEntry,
  type LockProtocol,
  lockKey,
  protocolFlags,
  readEntries,
} from "./protocol.ts";

interface Slots {
  readonly limit: number;
  /** Sessions that still exist. */
  readonly holders: readonly string[];
  /** ModifyIndex of the key; 0 if it does not exist. */
  readonly index: number;
}

export function semaphore({ client, prefix, session }: Contender, limit: number): LockProtocol {
  const key = lockKey(prefix);
  const ownPath = keyPath(`${prefix}/${session}`);
  const watched = `${keyPath(`${prefix}/`)}?recurse&consistent`;
  const flags = `flags=${protocolFlags.semaphore}`;
  const slotsOf = (entries: readonly LockEntry[]): Slots | undefined => {
    const entry = entries.find(({ Key }) => Key === key);
    return entry ? parseSlots(entry, entries) : { limit, holders: [], index: 0 };
  };
  const conflict = (why: string) =>
    new FabricError("CLI_CONFLICT", `acquire ${key}: ${why}, or use another prefix`);
  return {
    watched,
    async attempt(entries) {
      const slots = slotsOf(entries);
      if (!slots) throw conflict("the key is not a semaphore; leave out -n");
      if (slots.limit !== limit)
        throw conflict(`the semaphore has ${count(slots.limit, "slot")}; give -n ${slots.limit}`);
      // The response to an earlier attempt may have been lost.
      if (slots.holders.includes(session)) return "held";
      const isContender =
        entries.some(({ Session }) => Session === session) ||
        (await client.json<boolean>("PUT", `${ownPath}?acquire=${session}&${flags}`));
      if (!isContender) return "delayed";
      if (slots.holders.length >= limit) return "busy";
      const holders = Object.fromEntries([...slots.holders, session].map((id) => [id, true]));
      const path = `${keyPath(key)}?cas=${slots.index}&${flags}`;
      return (await client.json<boolean>("PUT", path, { Limit: limit, Holders: holders })) ? "held" : "busy";
    },
    isHeld: (entries) => slotsOf(entries)?.holders.includes(session) ?? false,
    async release() {
      // This frees the slot: the next holder removes the session from the list.
      await client.send("DELETE", ownPath);
      const slots = slotsOf(await readEntries(client, watched));
      if (slots && slots.index > 0 && slots.holders.length === 0)
        await client.send("DELETE", `${keyPath(key)}?cas=${slots.index}`);
    },
  };
}

/** Returns undefined if the key has another use. */
function parseSlots(entry: LockEntry, entries: readonly LockEntry[]): Slots | undefined {
  if (!isSemaphore(entry)) return undefined;
  const alive = new Set(entries.map(({ Session }) => Session));
  try {
    const { Limit: limit, Holders } = JSON.parse(atob(entry.Value ?? ""));
    const holders = Object.keys(Holders ?? {}).filter((id) => alive.has(id));
    return Number.isInteger(limit) ? { limit, holders, index: entry.ModifyIndex } : undefined;
  } catch {
    return undefined;
  }
}
