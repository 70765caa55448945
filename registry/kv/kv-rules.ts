/** Consul's rules for the effect of a write on the current entry. Pure; shared by single writes and transactions. */
import type { KvRecord } from "../model.ts";

/** A write without a TTL makes the key permanent, even if it had a TTL before. */
export interface KvTtl {
  readonly ttlMs: number;
  readonly lease: string;
}

export type KvChange = { readonly value: Uint8Array; readonly flags: bigint } & (
  | { readonly kind: "set"; readonly time?: KvTtl }
  /** 0: only if the key is absent. */
  | { readonly kind: "cas"; readonly index: number }
  | { readonly kind: "lock" | "unlock"; readonly session: string }
);

export type KvDecision =
  | { readonly kind: "refused" }
  /** The write would change nothing, so ModifyIndex stays the same. */
  | { readonly kind: "keep" }
  | { readonly kind: "write"; readonly record: Omit<KvRecord, "key"> };

export function decideWrite(current: CurrentKey | undefined, change: KvChange): KvDecision {
  const { value, flags } = change;
  const { lockIndex = 0, session } = current ?? {};
  switch (change.kind) {
    case "set":
      return next(current, {
        value,
        flags,
        lockIndex,
        ...(session !== undefined && { session }),
        ...(change.time && { ttlMs: change.time.ttlMs, lease: change.time.lease }),
      });
    case "cas":
      if (change.index !== (current?.modifyIndex ?? 0)) return { kind: "refused" };
      return next(current, { value, flags, lockIndex, ...(session !== undefined && { session }) });
    case "lock": {
      if (session !== undefined && session !== change.session) return { kind: "refused" };
      const raised = session === undefined ? lockIndex + 1 : lockIndex;
      return next(current, { value, flags, lockIndex: raised, session: change.session });
    }
    case "unlock":
      if (session === undefined || session !== change.session) return { kind: "refused" };
      return next(current, { value, flags, lockIndex });
    default:
      return change satisfies never;
  }
}

export type CurrentKey = Omit<KvRecord, "key"> & { readonly modifyIndex: number };

function next(current: CurrentKey | undefined, record: Omit<KvRecord, "key">): KvDecision {
  const isSame =
    current !== undefined &&
    current.flags === record.flags &&
    current.lockIndex === record.lockIndex &&
    current.session === record.session &&
    current.lease === record.lease &&
    Buffer.compare(current.value, record.value) === 0;
  return isSame ? { kind: "keep" } : { kind: "write", record };
}
