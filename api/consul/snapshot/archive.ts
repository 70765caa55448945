/**
 * Snapshots as files: gzip of Consul's container (consul-archive.ts) or of JSON lines (line-archive.ts). Records are
 * encoded and compressed only as fast as the archive is read. A reader also accepts an archive that an operator has
 * compressed once more with gzip, or has unpacked.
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
  try {
    return await readAny(source, bytesMax, gzipLayersMax);
  } catch (error) {
    if (cause !== undefined) throw cause;
    // A client that is still sending would see a broken connection instead of the reason.
    await pipeline(atMost(bytesMax, source), discard).catch(() => undefined);
    if (error instanceof FabricError) throw error;
    throw damaged(messageOf(error), error);
  } finally {
    await parts.return?.();
  }
}

async function readAny(stream: ByteStream, bytesMax: number, layersMax: number): Promise<Snapshot> {
  const { start, content } = await peek(atMost(bytesMax, stream));
  if (start === "") throw damaged("the file is empty");
  if (start.startsWith(gzipStart) && layersMax > 0) {
    const gunzip = createGunzip();
    pipeline(content, gunzip).catch(() => undefined);
    return readAny(gunzip, bytesMax, layersMax - 1).finally(() => gunzip.destroy());
  }
  if (start.startsWith(tarStart)) return (await import("./consul-archive.ts")).readConsulArchive(content);
  if (start.startsWith("{")) return readLines(content);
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

async function discard(parts: ByteStream): Promise<void> {
  for await (const _ of parts);
}
