/** Creates and deletes history rules, and returns the value of a key at a revision. */
import { FabricError } from "../../base/errors/index.ts";
import { putRecord, type Store } from "../../store/index.ts";
import { historyRuleKey } from "../keys.ts";
import { kvKeyBytesMax } from "../kv/kv-writer.ts";
import type { KvRecord } from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import { transaction } from "../transaction.ts";
import { type HistoryRule, historyAgeMaxMs, historyRulesMax, historyVersionsMax } from "./history-model.ts";

export class HistoryWriter {
  readonly #store: Store;
  readonly #registry: RegistryReads;

  constructor(store: Store, registry: RegistryReads) {
    this.#store = store;
    this.#registry = registry;
  }

  /** Returns the revision. @throws REGISTRY_INVALID, REGISTRY_LIMIT */
  async put(rule: HistoryRule): Promise<number> {
    assertRule(rule);
    const rules = this.#registry.history.rules();
    if (rules.length >= historyRulesMax && !rules.some(({ prefix }) => prefix === rule.prefix)) {
      throw new FabricError(
        "REGISTRY_LIMIT",
        `keep history of ${JSON.stringify(rule.prefix)}: the maximum of ${historyRulesMax} rules is reached; remove or widen one`,
        { details: { limit: "historyRulesMax", max: historyRulesMax } },
      );
    }
    const write = putRecord(historyRuleKey(rule.prefix), rule);
    return (await this.#store.txn(transaction([], [write]))).revision;
  }

  async delete(prefix: string): Promise<number> {
    return (await this.#store.txn(transaction([], [{ op: "delete", key: historyRuleKey(prefix) }]))).revision;
  }
}

/**
 * Returns the entry under the key at the revision; undefined if there was none. @throws REGISTRY_COMPACTED when that
 * is no longer known, REGISTRY_INVALID for a future revision
 */
export function kvAt(
  registry: Pick<RegistryReads, "index" | "kv"> & {
    readonly history: Pick<RegistryReads["history"], "versions">;
  },
  key: string,
  revision: number,
): { readonly record: KvRecord; readonly revision: number } | undefined {
  if (revision > registry.index) {
    throw new FabricError(
      "REGISTRY_INVALID",
      `read ${JSON.stringify(key)} at revision ${revision}: the store is at revision ${registry.index}; use an earlier revision`,
    );
  }
  const current = registry.kv(key);
  if (current && current.modifyIndex <= revision) return { record: current, revision: current.modifyIndex };
  const version = registry.history.versions(key).findLast((each) => each.revision <= revision);
  if (version) return version.action === "put" ? version : undefined;
  const [first] = registry.history.versions(key);
  throw new FabricError(
    "REGISTRY_COMPACTED",
    `read ${JSON.stringify(key)} at revision ${revision}: ${first ? `its history begins at ${first.revision}` : "it keeps no history"}; use a later revision, or create a history rule for its prefix`,
    { details: { revision, ...(first && { oldest: first.revision }) } },
  );
}

function assertRule({ prefix, versions, ageMs }: HistoryRule): void {
  const isValidCount = Number.isSafeInteger(versions) && versions >= 1 && versions <= historyVersionsMax;
  const isAge = ageMs > 0 && ageMs <= historyAgeMaxMs;
  const isPrefix = Buffer.byteLength(prefix) <= kvKeyBytesMax - 48 && prefix.isWellFormed();
  if (isValidCount && isAge && isPrefix) return;
  throw new FabricError(
    "REGISTRY_INVALID",
    `keep history of ${JSON.stringify(prefix.slice(0, 64))}: a value is out of range; use 1 to ${historyVersionsMax} versions, up to ${historyAgeMaxMs / 86_400_000} days, and a prefix no longer than a key`,
    { details: { versionsMax: historyVersionsMax, ageMaxMs: historyAgeMaxMs } },
  );
}
