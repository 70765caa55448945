/** The content of a snapshot and the errors of reading it, common to both archive formats. */
import * as z from "zod";
import { FabricError } from "../../../base/errors/index.ts";
import { type SavedTenant, type SnapshotRecord, tenantsInStore } from "../../../registry/index.ts";
import type { ByteStream } from "../../http/request.ts";

/** Records are written in parts of about this size. */
export const partBytes = 64 * 1024;

/** Limits of reading a snapshot. */
export const snapshotLimits = {
  /** Maximum size of one record as the archive has it. The largest value of a store takes 1.4 MiB as text. */
  snapshotRecordBytesMax: 2 * 1024 * 1024,
  /** Maximum number of records. */
  snapshotRecordsMax: 10_000_000,
  /** Memory for records whose archive is not completely checked yet. A larger archive is read twice. */
  uncheckedBytesMax: 8 * 1024 * 1024,
  /** Size up to which an archive from a pipe or a request waits in memory. The rest waits in an encrypted temporary file. */
  spooledInMemoryBytesMax: 16 * 1024 * 1024,
  /** Time for which a server discards the rest of a refused upload before it answers. */
  refusedUploadWaitMs: 1000,
  /** Maximum that it discards in that time. Discarded bytes take memory until the next collection of garbage. */
  refusedUploadBytesMax: 32 * 1024 * 1024,
} as const;

const about = { heddle: z.literal("snapshot"), datacenter: z.string(), revision: z.int(), at: z.string() };
/** Version 2 contains the complete store. Programs that know only version 1 must not accept it. */
const headSchema = z.union([
  z.strictObject({ ...about, version: z.literal(1) }),
  z.strictObject({ ...about, version: z.literal(2), content: z.literal("whole") }),
]);
const versionMax = 2;

export type SnapshotHead = z.infer<typeof headSchema> & Pick<AboutSnapshot, "tenants">;

export interface AboutSnapshot {
  readonly datacenter: string;
  readonly revision: number;
  readonly at: string;
  /** `whole`: the complete store with its secrets; absent: what people wrote. */
  readonly content?: "whole";
  /** The tenants at that time. Only Consul's container has room for them, because release 0.10.0 refuses an unknown field of the head. */
  readonly tenants?: readonly SavedTenant[] | undefined;
}

export interface Snapshot {
  readonly head: SnapshotHead;
  readonly records: readonly SnapshotRecord[];
}

/** Gets each record of an archive that may still turn out to be damaged. */
export type TakeRecord = (record: SnapshotRecord) => void;

/** Returns undefined for a snapshot of the user data that does not record its tenants. */
export function tenantsOf({ head, records }: Snapshot): readonly SavedTenant[] | undefined {
  return head.version === 2 ? tenantsInStore(records) : head.tenants;
}

export function headOf({ tenants: _, ...about }: AboutSnapshot): object {
  return { heddle: "snapshot", version: about.content ? 2 : 1, ...about };
}

/** @throws API_SNAPSHOT_NEWER, API_SNAPSHOT_DAMAGED */
export function readHead(json: unknown): SnapshotHead {
  const { data } = headSchema.safeParse(json);
  if (!data) throw newer(json) ?? damaged("the header is missing");
  return data;
}

/** Passes the parts on. @throws API_SNAPSHOT_DAMAGED as soon as they exceed the size */
export async function* atMost(bytesMax: number, parts: ByteStream): AsyncGenerator<Uint8Array> {
  let bytes = 0;
  for await (const part of parts) {
    bytes += part.length;
    if (bytes > bytesMax) throw tooLarge(bytesMax);
    yield part;
  }
}

export function tooLarge(max: number, limit = "snapshotBytesMax", unit = "bytes"): FabricError {
  return new FabricError(
    "API_SNAPSHOT_DAMAGED",
    `read snapshot: the content exceeds ${max} ${unit}; nothing was changed`,
    { details: { limit, max } },
  );
}

/** @throws API_SNAPSHOT_DAMAGED if a record that has this size so far cannot come from a store */
export function assertRecordSize(bytes: number): void {
  const max = snapshotLimits.snapshotRecordBytesMax;
  if (bytes > max) throw tooLarge(max, "snapshotRecordBytesMax", "bytes in one record");
}

export function damaged(why: string, cause?: unknown): FabricError {
  return new FabricError(
    "API_SNAPSHOT_DAMAGED",
    `read snapshot: ${why}; use another snapshot. Nothing was changed`,
    { cause },
  );
}

function newer(head: unknown): FabricError | undefined {
  const known = z
    .object({ heddle: z.literal("snapshot"), version: z.int().min(versionMax + 1) })
    .safeParse(head).data;
  return (
    known &&
    new FabricError(
      "API_SNAPSHOT_NEWER",
      `read snapshot: its version ${known.version} is newer than ${versionMax}; use the release that wrote it, or a later one. Nothing was changed`,
      { details: { version: known.version, known: versionMax } },
    )
  );
}
