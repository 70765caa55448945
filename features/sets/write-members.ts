/**
 * Writes and removes members, many in one transaction where their kind allows it. Keys that are created together share their
 * CreateIndex, like those of a transaction of Consul.
 */
import { isFabricError } from "../../base/errors/index.ts";
import type { SetChange } from "./declaration/member.ts";
import { setLimits } from "./limits.ts";
import { putMember } from "./policy-step.ts";

/** Runs one write for these changes. If it returns although the write has failed, the other changes continue. */
export type Attempt = (changes: readonly SetChange[], write: () => Promise<unknown>) => Promise<unknown>;

/** Creates or changes members that are no policies. */
export function putMembers(
  changes: readonly SetChange[],
  attempt: Attempt,
  putOne = putMember,
): Promise<void> {
  const written = changes.filter(({ action }) => ["create", "change", "replace"].includes(action));
  return inBatches(written, attempt, "put", putOne);
}

export function removeMembers(changes: readonly SetChange[], attempt: Attempt): Promise<void> {
  return inBatches(changes, attempt, "remove", async ({ kind, before }) => before && kind.remove(before));
}

async function inBatches(
  changes: readonly SetChange[],
  attempt: Attempt,
  verb: "put" | "remove",
  writeOne: (change: SetChange) => Promise<unknown>,
): Promise<void> {
  const specOf = ({ member, before = {} }: SetChange) => (verb === "put" ? member.spec : before);
  for (const [{ batch }, own] of Map.groupBy(changes, ({ kind }) => kind))
    for (const together of batchesOf(
      own,
      batch?.max ?? 1,
      (change) => JSON.stringify(specOf(change)).length,
    )) {
      let isOneByOne = together.length === 1;
      if (batch && !isOneByOne)
        await attempt(together, () =>
          batch[verb](together.map(specOf)).catch((error: unknown) => {
            if (!mayConcernOneMember(error)) throw error;
            isOneByOne = true;
          }),
        );
      if (isOneByOne) for (const change of together) await attempt([change], () => writeOne(change));
    }
}

function* batchesOf<Item>(items: readonly Item[], max: number, sizeOf: (item: Item) => number) {
  let batch: Item[] = [];
  let size = 0;
  for (const item of items) {
    const own = sizeOf(item);
    if (batch.length === max || (batch.length > 0 && size + own > setLimits.setBatchBytesMax)) {
      yield batch;
      batch = [];
      size = 0;
    }
    batch.push(item);
    size += own;
  }
  if (batch.length > 0) yield batch;
}

/** Such a transaction has written nothing. */
function mayConcernOneMember(error: unknown): boolean {
  return isFabricError(error) && (error.code === "STORE_LIMIT" || !error.code.startsWith("STORE_"));
}
