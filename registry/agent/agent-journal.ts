/**
 * State that an agent restores after a restart, stored under `registration/` in its own store: `services/<id>` is a
 * ServiceRecord, and `checks/<id>` is a RegisteredCheck with its last status. A restarted agent therefore continues
 * with the known statuses instead of reporting everything as critical.
 */
import { unescape as percentDecode } from "node:querystring";
import { encodeRecord, type Operation, type Store } from "../../store/index.ts";
import type { RegisteredCheck } from "../catalog/plan-registration.ts";
import { decodeService, encodeService } from "../codec.ts";
import type { ServiceRecord } from "../model.ts";
import { transaction } from "../transaction.ts";

const servicesPrefix = "registration/services/";
const checksPrefix = "registration/checks/";
const decoder = new TextDecoder();

export interface JournalChange {
  readonly services?: readonly ServiceRecord[];
  readonly checks?: readonly RegisteredCheck[];
  readonly removedServices?: readonly string[];
  readonly removedChecks?: readonly string[];
}

export interface UnusableEntries {
  readonly services: ReadonlySet<string>;
  readonly checks: ReadonlySet<string>;
}

export class AgentJournal {
  readonly #store: Store;
  readonly #unusable = { services: new Set<string>(), checks: new Set<string>() };

  constructor(store: Store) {
    this.#store = store;
  }

  /** Ids of the entries that `load` skipped. Each stays on disk until it is replaced or removed. */
  get unusable(): UnusableEntries {
    return this.#unusable;
  }

  /** Skips entries that are damaged, or that an earlier release accepted but no server can take. */
  async load(): Promise<{ services: ServiceRecord[]; checks: RegisteredCheck[] }> {
    return {
      services: await this.#read(servicesPrefix, decodeService, this.#unusable.services),
      checks: await this.#read(checksPrefix, decodeRegisteredCheck, this.#unusable.checks),
    };
  }

  async write(change: JournalChange): Promise<void> {
    const writes: Operation[] = [];
    const put = (key: string, value: Uint8Array) => writes.push({ op: "put", key, value });
    for (const service of change.services ?? [])
      put(keyOf(servicesPrefix, service.id), encodeService(service));
    for (const check of change.checks ?? []) put(keyOf(checksPrefix, check.record.id), encodeRecord(check));
    for (const id of change.removedServices ?? [])
      writes.push({ op: "delete", key: keyOf(servicesPrefix, id) });
    for (const id of change.removedChecks ?? []) writes.push({ op: "delete", key: keyOf(checksPrefix, id) });
    if (writes.length > 0) await this.#store.txn(transaction([], writes));
    const { serviceIds, checkIds } = idsOf(change);
    for (const id of serviceIds) this.#unusable.services.delete(id);
    for (const id of checkIds) this.#unusable.checks.delete(id);
  }

  async #read<T>(
    prefix: string,
    decode: (bytes: Uint8Array) => T | undefined,
    unusable: Set<string>,
  ): Promise<T[]> {
    const entries: T[] = [];
    for (const { key, value } of (await this.#store.range(prefix)).items) {
      const entry = decode(value);
      if (entry) entries.push(entry);
      else unusable.add(percentDecode(key.slice(prefix.length)));
    }
    return entries;
  }
}

/** Returns the ids that the change writes or removes. */
export function idsOf({
  services = [],
  checks = [],
  removedServices = [],
  removedChecks = [],
}: JournalChange) {
  return {
    serviceIds: [...services.map(({ id }) => id), ...removedServices],
    checkIds: [...checks.map(({ record }) => record.id), ...removedChecks],
  };
}

function keyOf(prefix: string, id: string): string {
  return prefix + encodeURIComponent(id);
}

/** The journal belongs to this agent, but a truncated or edited file must not prevent its start. */
function decodeRegisteredCheck(bytes: Uint8Array): RegisteredCheck | undefined {
  try {
    const check = JSON.parse(decoder.decode(bytes)) as Partial<RegisteredCheck> | null;
    const complete = check?.record?.id && check.record.status && check.definition?.probe?.kind;
    return complete ? (check as RegisteredCheck) : undefined;
  } catch {
    return undefined;
  }
}
