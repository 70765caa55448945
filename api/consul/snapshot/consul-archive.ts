/**
 * A snapshot in the container of Consul's, so that `consul snapshot save` verifies it and `inspect` counts its
 * records. It is a tar file (Consul's snapshot/archive.go) with three entries:
 *
 *   meta.json    Raft's metadata, the head of the snapshot as `Heddle`, and its tenants as `HeddleTenants`
 *   state.bin    MessagePack: {LastIndex}, then a type and {Key, Value} per record; values are in Heddle's encoding
 *   SHA256SUMS   of both
 *
 * Always holds: Consul refuses to restore this archive, because Raft checks `Version` before it changes anything.
 *
 * Cost: tar states the size of an entry before its content, so the records are encoded twice instead of being held.
 */
import { createHash, type Hash } from "node:crypto";
import { buffer } from "node:stream/consumers";
import { setImmediate } from "node:timers/promises";
import { Decoder, Encoder } from "@msgpack/msgpack";
import { createTarDecoder, createTarPacker } from "modern-tar";
import * as z from "zod";
import { FabricError } from "../../../base/errors/index.ts";
import { catalogPrefix, kvPrefix, queriesPrefix, type SnapshotRecord } from "../../../registry/index.ts";
import type { ByteStream } from "../../http/request.ts";
import {
  type AboutSnapshot,
  assertRecordSize,
  atMost,
  damaged,
  headOf,
  partBytes,
  readHead,
  type SnapshotHead,
  type TakeRecord,
} from "./snapshot.ts";

/** Raft accepts the versions 0 and 1. */
const foreignVersion = 1000;
/** Maximum size of meta.json and of SHA256SUMS. */
const textBytesMax = 1024 * 1024;
/** Consul's message types, by which `inspect` groups the records. */
const types = { register: 0, kv: 2, preparedQuery: 7, systemMetadata: 31 } as const;

const metaSchema = z.object({
  Index: z.number(),
  Heddle: z.unknown().optional(),
  HeddleTenants: z
    .array(z.object({ name: z.string(), createdAtMs: z.number(), networks: z.array(z.string()) }))
    .optional(),
});
const recordSchema = z.strictObject({ Key: z.string(), Value: z.instanceof(Uint8Array) });

/** Returns the tar file. @param records must yield the same records each time */
export async function* writeConsulArchive(
  about: AboutSnapshot,
  records: Iterable<SnapshotRecord>,
): ByteStream {
  const hash = createHash("sha256");
  let size = 0;
  for (const part of stateOf(about, records)) {
    hash.update(part);
    size += part.length;
    await setImmediate();
  }
  const mtime = new Date(about.at);
  const raft = { Version: foreignVersion, ID: `heddle-${about.revision}-${mtime.getTime()}`, Term: 0 };
  const meta = Buffer.from(
    JSON.stringify({
      ...raft,
      Index: about.revision,
      Size: size,
      Heddle: headOf(about),
      HeddleTenants: about.tenants,
    }),
  );
  const sums = Buffer.from(checksums(meta, hash));
  const { readable, controller } = createTarPacker();
  const add = (name: string, size: number, parts: Iterable<Uint8Array>) =>
    ReadableStream.from(parts).pipeTo(controller.add({ name, size, mtime, mode: 0o600, type: "file" }));
  const fill = async () => {
    await add("meta.json", meta.length, [meta]);
    await add("state.bin", size, stateOf(about, records));
    await add("SHA256SUMS", sums.length, [sums]);
    controller.finalize();
  };
  fill().catch((error: unknown) => controller.error(error));
  yield* readable;
}

function* stateOf({ revision }: AboutSnapshot, records: Iterable<SnapshotRecord>): Generator<Uint8Array> {
  const encoder = new Encoder();
  let parts = [encoder.encode({ LastIndex: revision })];
  let bytes = 0;
  for (const { key, value } of records) {
    if (bytes >= partBytes) {
      yield Buffer.concat(parts);
      [parts, bytes] = [[], 0];
    }
    const type = typeOf(key);
    const record = encoder.encode({
      Key: type === types.kv ? key.slice(kvPrefix.length) : key,
      Value: value,
    });
    parts.push(encoder.encode(type), record);
    bytes += record.length;
  }
  yield Buffer.concat(parts);
}

function typeOf(key: string): number {
  if (key.startsWith(kvPrefix)) return types.kv;
  if (key.startsWith(catalogPrefix)) return types.register;
  return key.startsWith(queriesPrefix) ? types.preparedQuery : types.systemMetadata;
}

function checksums(meta: Uint8Array, state: Hash): string {
  return `${createHash("sha256").update(meta).digest("hex")}  meta.json\n${state.digest("hex")}  state.bin\n`;
}

/** @throws API_SNAPSHOT_FOREIGN, API_SNAPSHOT_NEWER, API_SNAPSHOT_DAMAGED, and errors of the decoders */
export async function readConsulArchive(tar: ByteStream, take: TakeRecord): Promise<SnapshotHead> {
  // The decoders would collect a value of any size, and skip any padding, so the input may be only so far ahead of the last record.
  let aheadBytes = 0;
  async function* paced() {
    for await (const whole of tar)
      for (let at = 0; at < whole.length; at += partBytes) {
        const part = whole.subarray(at, at + partBytes);
        aheadBytes += part.length;
        assertRecordSize(aheadBytes);
        yield part;
        // Lets the records of this part be taken.
        await setImmediate();
      }
  }
  const decoder = createTarDecoder({ strict: true });
  const entries = decoder.readable.values();
  const entry = async (name: string) => {
    const { value } = await entries.next();
    if (value?.header.name !== name) throw damaged(`the entry ${name} is missing`);
    return value.body;
  };
  const text = async (name: string) => buffer(atMost(textBytesMax, await entry(name)));
  const read = async () => {
    const meta = await text("meta.json");
    const head = headIn(meta);
    const hash = createHash("sha256");
    await readRecords(await entry("state.bin"), hash, (record) => {
      aheadBytes = 0;
      take(record);
    });
    if ((await text("SHA256SUMS")).toString() !== checksums(meta, hash))
      throw damaged("the checksum does not match the content");
    if (!(await entries.next()).done) throw damaged("the archive has an unknown entry");
    return head;
  };
  const [head] = await Promise.all([read(), ReadableStream.from(paced()).pipeTo(decoder.writable)]);
  return head;
}

function headIn(meta: Buffer): SnapshotHead {
  const { data } = metaSchema.safeParse(JSON.parse(meta.toString()));
  if (!data || data.Heddle !== undefined)
    return { ...readHead(data?.Heddle), ...(data?.HeddleTenants && { tenants: data.HeddleTenants }) };
  throw new FabricError(
    "API_SNAPSHOT_FOREIGN",
    "read snapshot: Consul wrote this file; restore it in Consul, then move the keys with `consul kv export` and `heddle kv import`. Nothing was changed",
  );
}

async function readRecords(state: ByteStream, hash: Hash, take: TakeRecord): Promise<void> {
  async function* hashed() {
    for await (const part of state) {
      hash.update(part);
      yield part;
    }
  }
  const values = new Decoder({ maxArrayLength: 0, maxMapLength: 2 }).decodeStream(hashed());
  // Skips the header, which repeats the revision.
  await values.next();
  let count = 0;
  for await (const type of values) {
    const { data } = recordSchema.safeParse((await values.next()).value);
    count++;
    if (!data) throw damaged(`its record ${count} is invalid`);
    take({ key: type === types.kv ? kvPrefix + data.Key : data.Key, value: Buffer.from(data.Value) });
  }
}
