/**
 * A snapshot as JSON lines: the format of complete stores, and of all snapshots up to release 0.2.
 *
 *   {"heddle":"snapshot","version":1,"datacenter":…,"revision":…,"at":…}     version 2: with "content":"whole"
 *   {"key":…,"value":base64}            one per record
 *   {"records":N,"sha256":hex}          of all bytes before this line
 */
import { createHash } from "node:crypto";
import * as z from "zod";
import { parseJson } from "../../../base/text/index.ts";
import type { SnapshotRecord } from "../../../registry/index.ts";
import type { ByteStream } from "../../http/request.ts";
import {
  type AboutSnapshot,
  damaged,
  headOf,
  partBytes,
  readHead,
  type Snapshot,
  type SnapshotHead,
} from "./snapshot.ts";

const recordSchema = z.strictObject({ key: z.string().min(1), value: z.base64() });
const endSchema = z.strictObject({ records: z.int(), sha256: z.string() });

export function* writeLines(head: AboutSnapshot, records: Iterable<SnapshotRecord>): Generator<Buffer> {
  const hash = createHash("sha256");
  let count = 0;
  let text = `${JSON.stringify(headOf(head))}\n`;
  const flush = () => {
    const bytes = Buffer.from(text);
    text = "";
    return bytes;
  };
  for (const { key, value } of records) {
    count++;
    const base64 = Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString("base64");
    text += `${JSON.stringify({ key, value: base64 })}\n`;
    if (text.length < partBytes) continue;
    const bytes = flush();
    hash.update(bytes);
    yield bytes;
  }
  const rest = flush();
  hash.update(rest);
  yield rest;
  yield Buffer.from(`${JSON.stringify({ records: count, sha256: hash.digest("hex") })}\n`);
}

/** @throws API_SNAPSHOT_DAMAGED, API_SNAPSHOT_NEWER */
export async function readLines(text: ByteStream): Promise<Snapshot> {
  const reader = new LineReader();
  for await (const bytes of text) reader.add(bytes);
  return reader.finish();
}

/** Holds back the latest line, because only the end of the input shows which line is the last. */
class LineReader {
  readonly #hash = createHash("sha256");
  readonly #records: SnapshotRecord[] = [];
  #head: SnapshotHead | undefined;
  /** The parts of an unfinished line. They are joined once, because a line can have a megabyte. */
  #rest: Uint8Array[] = [];
  #pending: Buffer | undefined;

  add(bytes: Uint8Array): void {
    let start = 0;
    for (let end = bytes.indexOf(10); end >= 0; end = bytes.indexOf(10, start)) {
      this.#line(Buffer.concat([...this.#rest, bytes.subarray(start, end + 1)]));
      this.#rest = [];
      start = end + 1;
    }
    if (start < bytes.length) this.#rest.push(bytes.subarray(start));
  }

  finish(): Snapshot {
    const end = this.#pending && read(endSchema, this.#pending);
    if (!this.#head || !end || this.#rest.length > 0) throw damaged("the file is incomplete");
    if (end.records !== this.#records.length || end.sha256 !== this.#hash.digest("hex"))
      throw damaged("the checksum does not match the content");
    return { head: this.#head, records: this.#records };
  }

  #line(line: Buffer): void {
    const before = this.#pending;
    this.#pending = line;
    if (!before) return;
    this.#hash.update(before);
    if (!this.#head) {
      this.#head = readHead(read(z.unknown(), before));
      return;
    }
    const record = read(recordSchema, before);
    if (!record) throw damaged(`its line ${this.#records.length + 2} is not a record`);
    this.#records.push({ key: record.key, value: Buffer.from(record.value, "base64") });
  }
}

function read<T extends z.ZodType>(schema: T, line: Buffer): z.output<T> | undefined {
  return schema.safeParse(parseJson(line.toString("utf8"))).data;
}
