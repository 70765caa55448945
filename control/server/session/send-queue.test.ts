import { fromBinary } from "@bufbuild/protobuf";
import { describe, expect, test } from "vitest";
import { ServerMessageSchema } from "../../proto/gen/fabric_pb.ts";
import { SendQueue } from "./send-queue.ts";

function connection(windowBytes: number) {
  const taken: (() => void)[] = [];
  const sent: Uint8Array[] = [];
  const writeFrame = (bytes: Uint8Array, done: () => void = () => {}) => {
    sent.push(bytes);
    taken.push(done);
  };
  const queue = new SendQueue({ writeFrame }, windowBytes);
  return { queue, sent, take: () => taken.shift()?.(), inFlight: () => taken.length };
}

const messageOf = (frame: Uint8Array) => frame.subarray(5);

const heartbeat = (sequence: bigint) =>
  ({
    case: "heartbeat",
    value: { $typeName: "heddle.control.v1.Heartbeat", sequence, roundTripMs: 0, allowsDistance: false },
  }) as const;

describe("Outbox", () => {
  test("sends no more than the window, and builds an update only when it can be sent", () => {
    const { queue, sent, take } = connection(10);
    const taken: string[] = [];
    const update = (name: string) => () => {
      taken.push(name);
      return [new Uint8Array(6)];
    };
    for (const name of ["a", "b", "c"]) queue.mark(name, update(name));
    expect(taken).toEqual(["a", "b"]);
    queue.mark("c", update("c"));
    take();
    expect(taken).toEqual(["a", "b", "c"]);
    expect(sent).toHaveLength(3);
  });

  test("sends other messages between the parts of an update, only the newest of each slot", () => {
    const { queue, sent, take } = connection(1);
    queue.mark("a", () => [Uint8Array.of(1), Uint8Array.of(2), Uint8Array.of(3)]);
    queue.send("heartbeat", heartbeat(1n));
    queue.send("heartbeat", heartbeat(2n));
    for (let n = 0; n < 4; n += 1) take();
    expect(sent.map((bytes) => bytes.length)).toEqual([1, expect.any(Number), 1, 1]);
    expect(fromBinary(ServerMessageSchema, messageOf(sent[1] as Uint8Array)).kind.value).toMatchObject({
      sequence: 2n,
    });
  });

  test("stops sending a forgotten view, and everything once closed", () => {
    const { queue, sent, take, inFlight } = connection(1);
    queue.mark("a", () => [Uint8Array.of(1), Uint8Array.of(2)]);
    queue.mark("b", () => [Uint8Array.of(7)]);
    queue.forget("a");
    take();
    expect(sent.map((bytes) => bytes[0])).toEqual([1, 7]);
    queue.mark("c", () => [Uint8Array.of(9)]);
    queue.close();
    take();
    expect(sent).toHaveLength(2);
    expect(inFlight()).toBe(0);
  });
});
