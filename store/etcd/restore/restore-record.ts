/**
 * The keys in etcd during a replacement: a marker, and the writes in parts that each fit one etcd transaction.
 *
 *   staging    the store is unchanged; a server that takes over undoes the replacement
 *   applying   the first `done` parts are applied; a server that takes over completes the replacement
 *
 * JSON with base64 for bytes, so that `etcdctl get` shows the progress.
 */
import { FabricError } from "../../../base/errors/index.ts";
import { inParts, type ReplacementWrite } from "../../core/replacement.ts";

export interface RestoreMarker {
  readonly phase: "staging" | "applying";
  /** The current writer; unique per attempt. */
  readonly owner: string;
  /** Number of parts written in the current `phase`. */
  readonly done: number;
  /** Total number of parts, once known. */
  readonly parts: number;
}

/** etcd accepts 128 operations per transaction by default, including the marker's. */
const operationsPerPart = 100;
/** A part with a single value of maximum size stays below etcd's 1.5 MiB when encoded. */
const bytesPerPart = 512 * 1024;

export function encodeMarker(marker: RestoreMarker): Buffer {
  return Buffer.from(JSON.stringify(marker));
}

/** @throws STORE_CORRUPT */
export function decodeMarker(value: Uint8Array): RestoreMarker {
  const marker = parse(value) as Partial<RestoreMarker>;
  const { phase, owner, done, parts } = marker;
  const isValid =
    (phase === "staging" || phase === "applying") &&
    typeof owner === "string" &&
    Number.isSafeInteger(done) &&
    Number.isSafeInteger(parts);
  if (isValid) return marker as RestoreMarker;
  throw damaged();
}

export function partsOf(writes: readonly ReplacementWrite[]): readonly (readonly ReplacementWrite[])[] {
  return inParts(writes, {
    bytesMax: bytesPerPart,
    writesMax: operationsPerPart,
    sizeOf: (write) => write.key.length + (write.op === "put" ? write.value.length : 0),
  });
}

export function encodePart(writes: readonly ReplacementWrite[]): Buffer {
  const shown = writes.map((write) =>
    write.op === "put" ? [write.key, Buffer.from(write.value).toString("base64")] : [write.key],
  );
  return Buffer.from(JSON.stringify(shown));
}

/** @throws STORE_CORRUPT */
export function decodePart(value: Uint8Array): ReplacementWrite[] {
  const shown = parse(value);
  if (!Array.isArray(shown)) throw damaged();
  return shown.map((entry: unknown): ReplacementWrite => {
    const [key, base64] = Array.isArray(entry) ? (entry as unknown[]) : [];
    if (typeof key !== "string") throw damaged();
    if (base64 === undefined) return { op: "delete", key };
    return { op: "put", key, value: Buffer.from(String(base64), "base64") };
  });
}

function parse(value: Uint8Array): object {
  try {
    return Object(JSON.parse(Buffer.from(value).toString("utf8"))) as object;
  } catch {
    throw damaged();
  }
}

function damaged(): FabricError {
  return new FabricError(
    "STORE_CORRUPT",
    "finish the restore of a snapshot: the record of the unfinished restore is damaged; restore an etcd backup, or delete the keys of this prefix",
  );
}
