/**
 * The persistent state of a node: its lease, blocks, static claims, address leases, and the addresses
 * in quarantine. Apart from times, the allocator's state consists of these records only, so a restart is a replay.
 *
 * The stored kinds `term` (the node lease) and `rest` (a quarantine) are part of the released format.
 */
import type { Cidr, Ip } from "../../base/addr/index.ts";
import { type Operation, putRecord, type Store } from "../../store/index.ts";
import type { BootInstant } from "../boot-clock.ts";
import type { AddressLease, BlockClaim, LeaseOwner, StaticClaim } from "../plan/claims.ts";
import { readStored, transaction } from "../plan/plan-reader.ts";

export type JournalRecord =
  | {
      readonly kind: "term";
      readonly epoch: number;
      readonly reclaimAfterMs: number;
      /** Time at which the node sent the last renewal. */
      readonly renewed?: BootInstant;
      /** The epoch that the node is entering (regain.ts). */
      readonly nextEpoch?: number;
    }
  /** `releasing`: the block is being released and must not be used. */
  | { readonly kind: "block"; readonly claim: BlockClaim; readonly releasing: boolean }
  | { readonly kind: "static"; readonly claim: StaticClaim; readonly releasing: boolean }
  | { readonly kind: "lease"; readonly lease: AddressLease }
  /** A released address in quarantine. The remaining time is not stored: a restart starts the quarantine again. */
  | {
      readonly kind: "rest";
      readonly network: string;
      readonly pool: Cidr;
      readonly ip: Ip;
      readonly owner: LeaseOwner;
    };

export type JournalChange =
  | { readonly op: "put"; readonly record: JournalRecord }
  | { readonly op: "drop"; readonly kind: "block" | "static" | "lease" | "rest"; readonly id: Cidr | Ip }
  /** Deletes all records except the node lease. */
  | { readonly op: "clear" };

export interface LeaseJournal {
  load(): Promise<readonly JournalRecord[]>;
  /**
   * Writes all changes or none; they are on disk when it resolves. When it rejects, either may be the case,
   * and the caller must load again.
   */
  commit(changes: readonly JournalChange[]): Promise<void>;
}

/**
 * Creates a lease journal in any store; an agent uses its own sqlite file. Each commit is one transaction. The node
 * lease is outside `held/`, so that one operation can delete everything else.
 *
 * @param prefix ends in a slash, for example `leases/`, and is used by the journal only
 */
export function storeLeaseJournal(store: Store, prefix: string): LeaseJournal {
  const heldKey = (kind: string, id: string) => `${prefix}held/${kind}/${id.replace("/", "_")}`;
  const keyOf = (record: JournalRecord): string => {
    switch (record.kind) {
      case "term":
        return `${prefix}term`;
      case "block":
        return heldKey("block", record.claim.cidr);
      case "static":
        return heldKey("static", record.claim.ip);
      case "lease":
        return heldKey("lease", record.lease.ip);
      case "rest":
        return heldKey("rest", record.ip);
      default:
        return record satisfies never;
    }
  };
  const operation = (change: JournalChange): Operation => {
    switch (change.op) {
      case "put":
        return putRecord(keyOf(change.record), change.record);
      case "drop":
        return { op: "delete", key: heldKey(change.kind, change.id) };
      case "clear":
        return { op: "deletePrefix", prefix: `${prefix}held/` };
      default:
        return change satisfies never;
    }
  };
  return {
    load: async () => (await readStored<JournalRecord>(store, prefix)).map(({ record }) => record),
    commit: async (changes) => {
      await store.txn(transaction([], changes.map(operation)));
    },
  };
}
