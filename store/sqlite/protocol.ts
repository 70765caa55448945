/**
 * Messages between the main thread and the disk thread. Only plain values, since they are copied by structured clone.
 */
import type { ErrorCode } from "../../base/errors/index.ts";
import type { MoveMarker } from "./move-marker.ts";

export interface ItemRow {
  readonly key: string;
  readonly value: Uint8Array;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: string | null;
}

/** Items in the form of item-pages.ts. */
export interface ItemPage {
  readonly rows: string;
  readonly short: Uint8Array;
  readonly long: readonly Uint8Array[];
}

export interface LeaseRow {
  readonly id: string;
  readonly ttlMs: number;
}

/** The net changes of a group of transactions. A key is put or deleted; a lease may be granted and then ended. */
export interface Changes {
  readonly revision: number;
  readonly puts: readonly ItemRow[];
  readonly deletes: readonly string[];
  readonly leasesGranted: readonly LeaseRow[];
  readonly leasesEnded: readonly string[];
}

/** The settings that decide whether an acknowledged commit survives, as SQLite reports them. */
export interface Durability {
  readonly journalMode: string;
  readonly synchronous: number;
  readonly lockingMode: string;
}

export interface Opened {
  readonly id: string;
  readonly revision: number;
  readonly leases: readonly LeaseRow[];
  readonly durability: Durability;
}

export interface Failure {
  readonly code: ErrorCode;
  readonly message: string;
  readonly fix?: string | undefined;
  readonly details: Readonly<Record<string, unknown>>;
}

export interface DiskOptions {
  readonly path: string;
  readonly fileBytesMax: number;
  /** Id of the store if the file is created, or is a copy of an earlier state. */
  readonly newId: string;
  readonly isEarlierCopy: boolean;
}

export type DiskRequest =
  | { readonly kind: "commit"; readonly changes: Changes }
  /** Replaces the file by the marker. The reply is that of a commit, and no commit may follow. */
  | { readonly kind: "retire"; readonly marker: MoveMarker }
  | { readonly kind: "close" };

export type DiskReply =
  | { readonly kind: "page"; readonly page: ItemPage }
  | { readonly kind: "opened"; readonly opened: Opened }
  | { readonly kind: "committed" }
  /** Not a reply: the file was gone, and was written again unless there is an error. */
  | { readonly kind: "restored"; readonly error?: string }
  /** `undone`: the transaction is certainly not in the file, and the next one may succeed. */
  | { readonly kind: "failed"; readonly failure: Failure; readonly undone: boolean }
  | { readonly kind: "closed" };
