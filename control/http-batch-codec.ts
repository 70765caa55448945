/**
 * A hand-written codec for `HttpBatch`. The general codec copies the bodies three times on their way into a frame, and took
 * 7 % of an agent's time for a forwarded request. This one writes them once. A property test compares the two.
 *
 * Source: Protocol Buffers, "Encoding". The three fields have a tag, a length as a varint, and their bytes.
 */
import { allocateFrame } from "../base/grpc/index.ts";
import type { HttpBatch } from "./proto/gen/fabric_pb.ts";

const tags = { node: 0x0a, heads: 0x12, bodies: 0x1a } as const;
/** Enough for 256 MiB, and small enough for the shifts of JavaScript. */
const lengthBytesMax = 4;

/** Returns the message with its gRPC header. `bodyBytes` is the size of all bodies. */
export function encodeBatchFrame(
  node: string,
  heads: string,
  bodies: readonly (string | Uint8Array)[],
  bodyBytes: number,
): Buffer {
  const nodeBytes = Buffer.byteLength(node);
  const headBytes = Buffer.byteLength(heads);
  const messageBytes = fieldBytes(nodeBytes) + fieldBytes(headBytes) + fieldBytes(bodyBytes);
  const frame = allocateFrame(messageBytes);
  let at = beginField(frame, frame.length - messageBytes, tags.node, nodeBytes);
  at = beginField(frame, at + frame.write(node, at), tags.heads, headBytes);
  at = beginField(frame, at + frame.write(heads, at), tags.bodies, bodyBytes);
  for (const body of bodies) {
    if (typeof body === "string") at += frame.write(body, at);
    else {
      frame.set(body, at);
      at += body.length;
    }
  }
  return frame;
}

/** Returns undefined for a message that needs the general codec, such as one with a field of a later release. */
export function decodeBatch(message: Buffer): HttpBatch | undefined {
  let node = "";
  let heads = "";
  let bodies: Uint8Array = noBodies;
  for (let at = 0; at < message.length;) {
    const tag = message[at++];
    let length = 0;
    for (let count = 0, byte = 0x80; byte >= 0x80; count++) {
      if (count === lengthBytesMax || at === message.length) return undefined;
      byte = message[at++] ?? 0;
      length |= (byte & 0x7f) << (7 * count);
    }
    const end = at + length;
    if (end > message.length) return undefined;
    if (tag === tags.node) node = message.toString("utf8", at, end);
    else if (tag === tags.heads) heads = message.toString("utf8", at, end);
    else if (tag === tags.bodies) bodies = message.subarray(at, end);
    else return undefined;
    at = end;
  }
  return { $typeName: "heddle.control.v1.HttpBatch", node, heads, bodies };
}

const noBodies = Buffer.alloc(0);

/** An empty field is left out. */
function fieldBytes(length: number): number {
  return length === 0 ? 0 : 1 + Math.ceil((32 - Math.clz32(length)) / 7) + length;
}

/** Returns the position of the field's bytes. */
function beginField(frame: Buffer, start: number, tag: number, length: number): number {
  if (length === 0) return start;
  let at = start;
  frame[at++] = tag;
  for (let left = length; left > 0; left >>>= 7) frame[at++] = left < 0x80 ? left : (left & 0x7f) | 0x80;
  return at;
}
