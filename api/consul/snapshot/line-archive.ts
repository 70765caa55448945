/**
 * A snapshot as JSON lines: the format of complete stores, and of old snapshots.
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
  assertRecordSize,
  damaged,
  headOf,
  partBytes,
  readHead,
  type SnapshotHead,
  type TakeRecord,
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
export async function readLines(text: ByteStream, take: TakeRecord): Promise<SnapshotHead> {
  const reader = new LineReader(take);
  for await (const bytes of text) reader.add(bytes);
  return reader.finish();
}

class LineReader {
  readonly #hash = createHash("sha256");
  readonly #take: TakeRecord;
  #count = 0;
  #head: SnapshotHead | undefined;
  #end: z.output<typeof endSchema> | undefined;
  /** The parts of an unfinished line. They are joined once, because a line can have a megabyte. */
  #rest: Uint8Array[] = [];
  #restBytes = 0;

  constructor(take: TakeRecord) {
    this.#take = take;
  }

  add(bytes: Uint8Array): void {
    for (let start = 0; start < bytes.length;) {
      if (this.#end) throw damaged("the file continues after its end");
      const end = bytes.indexOf(10, start) + 1;
      const part = bytes.subarray(start, end || bytes.length);
      start += part.length;
      this.#rest.push(part);
      this.#restBytes += part.length;
      assertRecordSize(this.#restBytes);
      if (end === 0) return;
      this.#line(this.#rest.length > 1 ? Buffer.concat(this.#rest) : part);
      this.#rest = [];
      this.#restBytes = 0;
    }
  }

  finish(): SnapshotHead {
    if (!this.#head || !this.#end) throw damaged("the file is incomplete");
    if (this.#end.records !== this.#count || this.#end.sha256 !== this.#hash.digest("hex"))
      throw damaged("the checksum does not match the content");
    return this.#head;
  }

  #line(line: Uint8Array): void {
    const json = parseJson(Buffer.from(line.buffer, line.byteOffset, line.length).toString("utf8"));
    const record = this.#head && recordSchema.safeParse(json).data;
    if (this.#head && !record) {
      this.#end = endSchema.safeParse(json).data;
      if (this.#end) return;
      throw damaged(`its line ${this.#count + 2} is not a record`);
    }
    this.#hash.update(line);
    this.#head ??= readHead(json);
    if (!record) return;
    this.#count++;
    this.#take({ key: record.key, value: Buffer.from(record.value, "base64") });
  }
}
