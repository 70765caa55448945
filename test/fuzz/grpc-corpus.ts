/** Valid and mutated bodies of gRPC calls, and the reference implementation that says how each must be read. */
import { create, toBinary } from "@bufbuild/protobuf";
import { encodeFrame } from "../../base/grpc/index.ts";
import { AgentMessageSchema, ServerMessageSchema } from "../../control/proto/gen/fabric_pb.ts";
import { mutate, type Random } from "./mutate.ts";

export const messageMaxBytes = 2000;

export const agentFrames = (
  [
    { case: "hello", value: { protocol: 1, node: "n1", meta: { rack: "a" }, wireguard: { port: 51_820 } } },
    { case: "heartbeat", value: { sequence: 300n } },
    { case: "subscribe", value: { view: "service/web", revision: 7n, digest: 2n ** 63n } },
    { case: "answer", value: { number: 1n, json: JSON.stringify("x".repeat(1900)) } },
    { case: "goodbye", value: {} },
  ] as const
).map((kind) => encodeFrame(toBinary(AgentMessageSchema, create(AgentMessageSchema, { kind }))));

export const serverFrames = (
  [
    { case: "welcome", value: { server: "s1", storeId: "store", epoch: 3n, takenOver: true } },
    { case: "heartbeat", value: { sequence: 0n } },
    { case: "view", value: { view: "fabric", last: true, body: { case: "refused", value: "{}" } } },
    { case: "question", value: { number: 1n, json: JSON.stringify("x".repeat(1900)) } },
  ] as const
).map((kind) => encodeFrame(toBinary(ServerMessageSchema, create(ServerMessageSchema, { kind }))));

/** Headers of empty, compressed, just too long and huge messages, and an endless varint. */
const words = ["\0\0\0\0\0", "\x01\0\0\0\x01", "\0\0\0\x07\xd1", "\0\xff\xff\xff\xff", "\xff".repeat(11)];

/** Returns up to three frames. Two bodies of three are mutated: as a whole, or within a frame of the right length. */
export function randomBody(random: Random, frames: readonly Buffer[]): Buffer {
  const chosen = Array.from({ length: random(4) }, () => frames[random(frames.length)] as Buffer);
  const body = Buffer.concat(chosen);
  const kind = random(3);
  if (kind === 0) return body;
  if (kind === 1) return mutate(body, random, frames, words);
  return Buffer.concat(chosen.map((frame) => encodeFrame(mutate(frame.subarray(5), random, frames, words))));
}

export function randomChunks(random: Random, bytes: Buffer): Buffer[] {
  const cuts = Array.from({ length: random(5) }, () => random(bytes.length)).sort((a, b) => a - b);
  return [0, ...cuts].map((start, index) => bytes.subarray(start, cuts[index]));
}

export type BodyFault = "compressed" | "too long" | "truncated" | "undecodable";

/** Returns the messages before the first fault of a complete body. */
export function readBody<Message>(
  body: Buffer,
  decode: (bytes: Buffer) => Message,
): { readonly messages: readonly Message[]; readonly fault?: BodyFault } {
  const messages: Message[] = [];
  for (let rest = body; rest.length > 0;) {
    if (rest.length < 5) return { messages, fault: "truncated" };
    if (rest[0] !== 0) return { messages, fault: "compressed" };
    const length = rest.readUInt32BE(1);
    if (length > messageMaxBytes) return { messages, fault: "too long" };
    if (rest.length < 5 + length) return { messages, fault: "truncated" };
    try {
      messages.push(decode(rest.subarray(5, 5 + length)));
    } catch {
      return { messages, fault: "undecodable" };
    }
    rest = rest.subarray(5 + length);
  }
  return { messages };
}
