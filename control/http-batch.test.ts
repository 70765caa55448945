import { setImmediate } from "node:timers/promises";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { isFabricError } from "../base/errors/index.ts";
import { FrameReader } from "../base/grpc/index.ts";
import { controlService } from "./control-service.ts";
import { type AnswerHead, BatchWriter, isAnswerHead, isRequestHead, readBatch } from "./http-batch.ts";
import type { HttpBatch } from "./proto/gen/fabric_pb.ts";

const seed = 34;

test("every head arrives once, in order and with its own body", async () => {
  const body = fc.oneof(fc.string({ unit: "binary" }), fc.uint8Array());
  const property = fc.property(fc.array(body, { maxLength: 200, size: "max" }), async (bodies) => {
    const received: unknown[] = [];
    const frames = new FrameReader(2 ** 20);
    const writer = new BatchWriter<AnswerHead>("", (frame) => {
      for (const batch of frames.read(frame).map(controlService.httpBatches.responseDeserialize))
        readBatch(batch, isAnswerHead, ([id], bytes) => received.push([id, Buffer.from(bytes)]));
    });
    for (const [id, each] of bodies.entries()) writer.add([id, Buffer.byteLength(each), 200, {}], each);
    await setImmediate();
    expect(received).toEqual(bodies.map((each, id) => [id, Buffer.from(each)]));
  });
  await fc.assert(property, { seed, numRuns: 30 });
});

test("any other text is read within its bodies, or refused as a fault of the protocol", async () => {
  const field = fc.oneof(fc.integer({ min: -1, max: 9 }), fc.jsonValue({ maxDepth: 1 }));
  const heads = fc.oneof(fc.string(), fc.json(), fc.array(fc.array(field)).map(JSON.stringify));
  const property = fc.property(heads, (text) => {
    const batch = { heads: text, bodies: new Uint8Array(8) } as HttpBatch;
    for (const isHead of [isRequestHead, isAnswerHead] as (typeof isAnswerHead)[]) {
      try {
        readBatch(batch, isHead, ([, bytes = 0], body) => expect(body).toHaveLength(bytes));
      } catch (error) {
        if (!isFabricError(error, "CONTROL_PROTOCOL")) throw error;
      }
    }
  });
  await fc.assert(property, { seed, numRuns: 1000 });
});
