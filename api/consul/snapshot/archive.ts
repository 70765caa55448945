/**
 * Snapshots as files: gzip of Consul's container (consul-archive.ts) or of JSON lines (line-archive.ts). Records are
 * encoded and compressed only as fast as the archive is read. A reader also accepts an archive that an operator has
 * compressed once more with gzip, or has unpacked.
 *
 * Always holds: a truncated, modified or foreign archive is rejected before any of it is used. A reader accepts at
 * most `snapshotBytesMax` of unpacked text, because a small archive can unpack to a large one. Wrong input
 * costs little memory, because the records of a large archive are kept only in a second pass, after its checksum.
 */

import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGunzip, createGzip } from "node:zlib";
import { FabricError, messageOf } from "../../../base/errors/index.ts";
import type { SnapshotRecord } from "../../../registry/index.ts";
import type { ByteStream } from "../../http/request.ts";
import { readLines, writeLines } from "./line-archive.ts";
import {
  type AboutSnapshot,
  atMost,
  damaged,
  partBytes,
  type Snapshot,
  type SnapshotHead,
  snapshotLimits,
  type TakeRecord,
  tooLarge,
} from "./snapshot.ts";
import { type Rereadable, Spool } from "./spool.ts";

/** Maximum unpacked size. It holds a full store, whose values take a third more as text. */
export const snapshotBytesMax = 2 * 1024 ** 3;
/** A tar file begins with the name of its first entry, which is meta.json. */
const tarStart = "meta.json";
const gzipStart = "\x1f\x8b";
const gzipLayersMax = 2;
/** The first bytes of formats that operators wrap around a backup, and the programs that unwrap them. */
const wrappers = [
  ["age-encryption.org/", "age -d"],
  ["-----BEGIN AGE", "age -d"],
  ["-----BEGIN PGP", "gpg -d"],
  ["\x28\xb5\x2f\xfd", "zstd -dc"],
  ["\xfd7zXZ", "xz -dc"],
  ["BZh", "bzip2 -dc"],
] as const;
const startBytes = 32;
/** Memory of a record beyond its key and value. */
const recordOverheadBytes = 256;

/** Packs JSON lines. */
export function packSnapshot(about: AboutSnapshot, records: Iterable<SnapshotRecord>): ByteStream {
  return compressed(writeLines(about, records));
}

/** Packs the format that Consul's command line accepts. @param records must yield the same records each time */
export async function* packForConsul(about: AboutSnapshot, records: Iterable<SnapshotRecord>): ByteStream {
  const { writeConsulArchive } = await import("./consul-archive.ts");
  yield* compressed(writeConsulArchive(about, records));
}

/** Packs records for a server. JSON lines have no room for tenants, but every release reads them. */
export function packForRestore(about: AboutSnapshot, records: readonly SnapshotRecord[]): ByteStream {
  return (about.tenants ? packForConsul : packSnapshot)(about, records);
}

function compressed(parts: Iterable<Uint8Array> | ByteStream): ByteStream {
  const gzip = createGzip({ level: 6 });
  // A failure destroys the stream, so its reader gets the error.
  pipeline(Readable.from(parts, { objectMode: false }), gzip).catch(() => undefined);
  return gzip;
}

/** For input whose size is known before it is read. @throws API_SNAPSHOT_DAMAGED */
export function assertSnapshotSize(bytes: number): void {
  if (bytes > snapshotBytesMax) throw tooLarge(snapshotBytesMax);
}

/**
 * Reads either format, and stops at the first fault.
 * @throws API_SNAPSHOT_FOREIGN, API_SNAPSHOT_NEWER, API_SNAPSHOT_DAMAGED, and any error from reading the archive
 */
export async function unpackSnapshot(
  archive: ByteStream | Rereadable,
  bytesMax = snapshotBytesMax,
): Promise<Snapshot> {
  if (Symbol.asyncIterator in archive) {
    const spool = new Spool(archive);
    try {
      return await unpackSnapshot(spool, bytesMax);
    } finally {
      await spool.close();
    }
  }
  const { uncheckedBytesMax, snapshotRecordsMax } = snapshotLimits;
  const records: SnapshotRecord[] = [];
  let count = 0;
  let bytes = 0;
  const head = await readOnce(archive.read(), bytesMax, (record) => {
    if (++count > snapshotRecordsMax) throw tooLarge(snapshotRecordsMax, "snapshotRecordsMax", "records");
    bytes += record.key.length + record.value.length + recordOverheadBytes;
    if (bytes <= uncheckedBytesMax) records.push(record);
    else if (records.length > 0) records.length = 0;
  });
  if (records.length === count) return { head, records };
  return { head: await readOnce(archive.read(), bytesMax, (record) => records.push(record)), records };
}

async function readOnce(archive: ByteStream, bytesMax: number, take: TakeRecord): Promise<SnapshotHead> {
  const parts = archive[Symbol.asyncIterator]();
  let cause: unknown;
  const next = () =>
    parts.next().catch((error: unknown) => {
      cause = error;
      throw error;
    });
  try {
    return await readAny({ [Symbol.asyncIterator]: () => ({ next }) }, bytesMax, gzipLayersMax, take);
  } catch (error) {
    throw cause ?? (error instanceof FabricError ? error : damaged(messageOf(error), error));
  } finally {
    // This waits for a pending read, which a silent sender never ends.
    parts.return?.().catch(() => undefined);
  }
}

async function readAny(
  stream: ByteStream,
  bytesMax: number,
  layersMax: number,
  take: TakeRecord,
): Promise<SnapshotHead> {
  const { start, content } = await peek(atMost(bytesMax, stream));
  if (start === "") throw damaged("the file is empty");
  if (start.startsWith(gzipStart) && layersMax > 0) {
    const gunzip = createGunzip({ chunkSize: partBytes });
    pipeline(content, gunzip).catch(() => undefined);
    return readAny(gunzip, bytesMax, layersMax - 1, take).finally(() => gunzip.destroy());
  }
  if (start.startsWith(tarStart))
    return (await import("./consul-archive.ts")).readConsulArchive(content, take);
  if (start.startsWith("{")) return readLines(content, take);
  const [, program] = wrappers.find(([magic]) => start.startsWith(magic)) ?? [];
  if (!program) throw damaged("the file is not a snapshot of Heddle");
  throw new FabricError(
    "API_SNAPSHOT_DAMAGED",
    `read snapshot: the file is encrypted or compressed by another program; pipe it through \`${program}\`, and name - as the file`,
  );
}

/** Returns the first bytes as Latin-1, and the whole content. */
async function peek(parts: AsyncGenerator<Uint8Array>) {
  let first = Buffer.alloc(0);
  while (first.length < startBytes) {
    const { done, value } = await parts.next();
    if (done) break;
    first = Buffer.concat([first, value]);
  }
  async function* content() {
    yield first;
    yield* parts;
  }
  return { start: first.toString("latin1", 0, startBytes), content: content() };
}
