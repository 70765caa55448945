/** The work of a part at `heddle upgrade finish`. */
import { FabricError } from "../../base/errors/index.ts";
import { parseJson } from "../../base/text/index.ts";
import { putRecord, readAll, type Store, update } from "../../store/index.ts";

/** A change of the store that only this release can read, or a default that it applies to what exists. */
export interface Migration {
  /** Returns one sentence per change that `apply` would make now. It writes nothing. */
  plan(): Promise<readonly string[]>;
  /** Returns the reason why the finish must not begin. */
  obstacle?(): Promise<{ readonly summary: string; readonly fix: string } | undefined>;
  /** Runs after the level is raised, while clients write. It may be killed, repeated, and run by two servers at once. */
  apply(): Promise<void>;
}

export interface Rewrite {
  readonly prefix: string;
  /** Returns the new form of a record; undefined if the record has that form already, or is damaged. */
  rewrite(record: unknown): unknown;
  describe(records: number): string;
}

const contention = {
  attemptsMax: 8,
  error: () =>
    new FabricError("REGISTRY_CONTENDED", "migrate a record: clients kept changing it; repeat the command"),
};

/** Returns a migration that changes the form of records, one by one. It never undoes the write of a client. */
export function recordMigration(store: Store, { prefix, rewrite, describe }: Rewrite): Migration {
  const due = async () =>
    (await readAll(store, [prefix])).items.filter(({ value }) => rewrite(parseJson(value)));
  return {
    async plan() {
      const { length } = await due();
      return length > 0 ? [describe(length)] : [];
    },
    async apply() {
      for (const { key } of await due())
        await update(store, key, contention, (item) => {
          const record = item && rewrite(parseJson(item.value));
          return {
            writes: record ? [{ ...putRecord(key, record), ...(item.lease && { lease: item.lease }) }] : [],
          };
        });
    },
  };
}
