import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { encodeFrame } from "../base/grpc/index.ts";
import { controlService } from "./control-service.ts";
import { decodeBatch, encodeBatchFrame } from "./http-batch-codec.ts";
import { HttpBatchSchema } from "./proto/gen/fabric_pb.ts";

const general = (node: string, heads: string, bodies: Uint8Array) =>
  Buffer.from(toBinary(HttpBatchSchema, create(HttpBatchSchema, { node, heads, bodies })));

test("a field of a later release is left to the general codec, which skips it", () => {
  const message = Buffer.concat([general("n1", "[]", Buffer.of(7)), Buffer.of(0x20, 1)]);
  expect(decodeBatch(message)).toBeUndefined();
  expect(controlService.httpBatches.requestDeserialize(message)).toMatchObject({ node: "n1", heads: "[]" });
});

test("a batch has the same bytes as with the general codec, and is read back", async () => {
  const text = fc.string({ unit: "grapheme" });
  // A length takes one more byte from each of these sizes on.
  const sizes = [0, 128, 16_384].flatMap((size) => [Math.max(0, size - 1), size]);
  const body = fc.oneof(
    text,
    fc.constantFrom(...sizes).map((size) => Buffer.alloc(size, 7)),
  );
  const property = fc.property(text, text, fc.array(body, { maxLength: 3 }), (node, heads, parts) => {
    const bodies = Buffer.concat(parts.map((part) => Buffer.from(part)));
    const message = general(node, heads, bodies);
    expect(encodeBatchFrame(node, heads, parts, bodies.length).equals(encodeFrame(message))).toBe(true);
    const read = decodeBatch(message);
    expect([read?.node, read?.heads, read && bodies.equals(read.bodies)]).toEqual([node, heads, true]);
  });
  await fc.assert(property, { numRuns: 300 });
});

test("any other bytes are left to the general codec, or are read as it reads them", async () => {
  const bytes = fc.array(fc.constantFrom(0, 1, 2, 0x0a, 0x12, 0x1a, 0x20, 0x61));
  const property = fc.property(bytes, (bytes) => {
    const message = Buffer.from(bytes);
    const read = decodeBatch(message);
    if (!read) return;
    const { node, heads, bodies } = fromBinary(HttpBatchSchema, message);
    expect([read.node, read.heads, [...read.bodies]]).toEqual([node, heads, [...bodies]]);
  });
  await fc.assert(property, { numRuns: 2000 });
});

test("a length that exceeds the message, or never ends, is left to the general codec", () => {
  for (const length of [[5], [0x80], [0xff, 0xff, 0xff, 0xff, 0x0f]])
    expect(decodeBatch(Buffer.of(0x1a, ...length))).toBeUndefined();
});
