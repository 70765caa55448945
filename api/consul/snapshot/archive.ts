/**
 * Snapshots as files: gzip of Consul's container (consul-archive.ts) or of JSON lines (line-archive.ts). Records are
 * encoded and compressed only as fast as the archive is read.
 *
 * Always holds: a truncated, modified or foreign archive is rejected before any of it is used. A reader accepts at
 * most `snapshotBytesMax` of unpacked text, because a small archive can unpack to a large one.
 */

import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGunzip, createGzip } from "node:zlib";
import { FabricError, messageOf } from "../../../base/errors/index.ts";
import type { SnapshotRecord } from "../../../registry/index.ts";
import type { ByteStream } from "../../http/request.ts";
import { readLines, writeLines } from "./line-archive.ts";
import { type AboutSnapshot, atMost, damaged, type Snapshot } from "./snapshot.ts";

/** Maximum unpacked size. It holds a full store, whose values take a third more as text. */
export const snapshotBytesMax = 2 * 1024 ** 3;
/** A tar file begins with the name of its first entry, which is meta.json. */
const tarStart = "m".charCodeAt(0);

/** Packs JSON lines. */
export function packSnapshot(about: AboutSnapshot, records: Iterable<SnapshotRecord>): ByteStream {
  return compressed(writeLines(about, records));
}

/** Packs the format that Consul's command line accepts. @param records must yield the same records each time */
export async function* packForConsul(about: AboutSnapshot, records: Iterable<SnapshotRecord>): ByteStream {
  const { writeConsulArchive } = await import("./consul-archive.ts");
  yield* compressed(writeConsulArchive(about, records));
}

function compressed(parts: Iterable<Uint8Array> | ByteStream): ByteStream {
  const gzip = createGzip({ level: 6 });
  // A failure destroys the stream, so its reader gets the error.
  pipeline(Readable.from(parts, { objectMode: false }), gzip).catch(() => undefined);
  return gzip;
}

/**
 * Reads either format.
 * @throws API_SNAPSHOT_FOREIGN, API_SNAPSHOT_NEWER, API_SNAPSHOT_DAMAGED, and any error from reading the archive
 */
export async function unpackSnapshot(archive: ByteStream, bytesMax = snapshotBytesMax): Promise<Snapshot> {
  const parts = archive[Symbol.asyncIterator]();
  let cause: unknown;
  const next = () =>
    parts.next().catch((error: unknown) => {
      cause = error;
      throw error;
    });
  // Has no `return`, so that the archive stays open when a reader gives up.
  const source = { [Symbol.asyncIterator]: () => ({ next }) };
  const gunzip = createGunzip();
  pipeline(source, gunzip).catch(() => undefined);
  try {
    return await readEither(atMost(bytesMax, gunzip));
  } catch (error) {
    gunzip.destroy();
    if (cause !== undefined) throw cause;
    // A client that is still sending would see a broken connection instead of the reason.
    await pipeline(atMost(bytesMax, source), discard).catch(() => undefined);
    if (error instanceof FabricError) throw error;
    throw damaged(messageOf(error), error);
  } finally {
    await parts.return?.();
  }
}

async function readEither(content: AsyncGenerator<Uint8Array>): Promise<Snapshot> {
  const first = await content.next();
  if (first.done) throw damaged("the file is empty");
  async function* prepended(start: Uint8Array) {
    yield start;
    yield* content;
  }
  const read =
    first.value[0] === tarStart ? (await import("./consul-archive.ts")).readConsulArchive : readLines;
  return read(prepended(first.value));
}

async function discard(parts: ByteStream): Promise<void> {
  for await (const _ of parts);
}
