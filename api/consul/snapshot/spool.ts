/**
 * Makes a stream readable several times, with little memory. The beginning stays in memory, and the rest goes to a
 * temporary file. Without room for such a file, the rest stays in memory too.
 *
 * Always holds: no secret can be read from the disk. The file has no name, and its key exists only in this process.
 */
import { createCipheriv, createDecipheriv, randomBytes, randomUUID } from "node:crypto";
import { type FileHandle, open, rm, statfs } from "node:fs/promises";
import { join } from "node:path";
import type { ByteStream } from "../../http/request.ts";
import { partBytes, snapshotLimits } from "./snapshot.ts";

/** Input that can be read again from its beginning. */
export interface Rereadable {
  read(): ByteStream;
}

interface Overflow {
  readonly handle: FileHandle;
  /** Half of the free space, because the store may be on the same disk. */
  readonly bytesMax: number;
  readonly encrypt: (part: Uint8Array) => Buffer;
}

const algorithm = "aes-256-ctr";
/** A key encrypts only one stream, so the counter can start at zero. */
const counter = Buffer.alloc(16);

export class Spool implements Rereadable {
  readonly #key = randomBytes(32);
  /** The parts before and after those in the file. */
  readonly #first: Uint8Array[] = [];
  readonly #last: Uint8Array[] = [];
  #source: ByteStream | undefined;
  #file: Promise<Overflow | undefined> | undefined;
  #bytes = 0;
  #fileBytes = 0;
  #isClosed = false;

  constructor(source: ByteStream) {
    this.#source = source;
  }

  /** The first call reads the source, and later ones return what that call has read. */
  read(): ByteStream {
    const source = this.#source;
    this.#source = undefined;
    return source ? this.#keeping(source) : this.#kept();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await (await this.#file)?.handle.close();
  }

  async *#keeping(source: ByteStream): ByteStream {
    for await (const part of source) {
      if (this.#isClosed) return;
      this.#bytes += part.length;
      if (this.#bytes <= snapshotLimits.spooledInMemoryBytesMax) this.#first.push(part);
      else if (this.#last.length > 0 || !(await this.#append(part))) this.#last.push(part);
      yield part;
    }
  }

  /** Returns false if the file cannot take the part. */
  async #append(part: Uint8Array): Promise<boolean> {
    this.#file ??= openOverflow(this.#key).catch(() => undefined);
    const file = await this.#file;
    if (!file || this.#fileBytes + part.length > file.bytesMax) return false;
    const result = await file.handle.write(file.encrypt(part)).catch(() => undefined);
    if (result?.bytesWritten !== part.length) return false;
    this.#fileBytes += part.length;
    return true;
  }

  async *#kept(): ByteStream {
    yield* this.#first;
    const file = await this.#file;
    const decipher = createDecipheriv(algorithm, this.#key, counter);
    const buffer = Buffer.alloc(partBytes);
    for (let at = 0; file && at < this.#fileBytes;) {
      const { bytesRead } = await file.handle.read(buffer, 0, Math.min(partBytes, this.#fileBytes - at), at);
      if (bytesRead === 0) return;
      at += bytesRead;
      yield decipher.update(buffer.subarray(0, bytesRead));
    }
    yield* this.#last;
  }
}

async function openOverflow(key: Buffer): Promise<Overflow> {
  // /tmp is often in memory.
  const directory = process.env["TMPDIR"] || "/var/tmp";
  const { bavail, bsize } = await statfs(directory);
  const path = join(directory, `heddle-${randomUUID()}`);
  const handle = await open(path, "wx+", 0o600);
  await rm(path, { force: true });
  const cipher = createCipheriv(algorithm, key, counter);
  return { handle, bytesMax: (bavail * bsize) / 2, encrypt: (part) => cipher.update(part) };
}
