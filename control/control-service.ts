/**
 * The methods of fabric.proto: a path and the codecs of each. Tests pass them to grpc-js, which needs
 * `requestStream` and `responseStream` too.
 */
import {
  type DescMessage,
  type DescMethod,
  fromBinary,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import type { Method } from "./grpc/message-stream.ts";
import { decodeHeartbeat, encodeHeartbeat } from "./heartbeat-codec.ts";
import { decodeBatch } from "./http-batch-codec.ts";
import {
  type AgentMessage,
  Control,
  Enrollment,
  Renewal,
  type ServerMessage,
  ServerMessageSchema,
} from "./proto/gen/fabric_pb.ts";

export const protocolVersion = 1;

type Methods = typeof Control.method;
type InputOf<Name extends keyof Methods> = MessageShape<Methods[Name]["input"]>;
type OutputOf<Name extends keyof Methods> = MessageShape<Methods[Name]["output"]>;

interface Definition<Request, Reply> extends Method<Request, Reply> {
  readonly requestStream: boolean;
  readonly responseStream: boolean;
}

type Definitions = { readonly [Name in keyof Methods]: Definition<InputOf<Name>, OutputOf<Name>> };

export const controlService: Definitions = {
  session: withHeartbeats(define(Control.method.session)),
  claimBlock: define(Control.method.claimBlock),
  releaseBlock: define(Control.method.releaseBlock),
  claimStatic: define(Control.method.claimStatic),
  releaseStatic: define(Control.method.releaseStatic),
  relinquish: define(Control.method.relinquish),
  leave: define(Control.method.leave),
  restate: define(Control.method.restate),
  askNode: define(Control.method.askNode),
  http: define(Control.method.http),
  httpStream: define(Control.method.httpStream),
  httpBatches: withBatchDecoder(define(Control.method.httpBatches)),
};

export const enrollmentService = {
  authorities: define(Enrollment.method.authorities),
  enroll: define(Enrollment.method.enroll),
  return: define(Enrollment.method.return),
  admitServer: define(Enrollment.method.admitServer),
  observe: define(Enrollment.method.observe),
};
export const renewalService = {
  renew: define(Renewal.method.renew),
  serving: define(Renewal.method.serving),
  observe: define(Renewal.method.observe),
};

export type UnaryName = Exclude<keyof Methods, "session" | "httpStream" | "httpBatches">;
export type UnaryInput<Name extends UnaryName> = InputOf<Name>;
export type UnaryOutput<Name extends UnaryName> = OutputOf<Name>;

function define<Input extends DescMessage, Output extends DescMessage>(
  method: DescMethod & { readonly input: Input; readonly output: Output },
): Definition<MessageShape<Input>, MessageShape<Output>> {
  const streams = method.methodKind === "bidi_streaming";
  return {
    path: `/${method.parent.typeName}/${method.name}`,
    requestStream: streams,
    responseStream: streams,
    requestSerialize: (message) => asBuffer(toBinary(method.input, message)),
    requestDeserialize: (bytes) => fromBinary(method.input, bytes),
    responseSerialize: (message) => asBuffer(toBinary(method.output, message)),
    responseDeserialize: (bytes) => fromBinary(method.output, bytes),
  };
}

export function encodeServerMessage(message: ServerMessage): Uint8Array {
  return heartbeatOf(message) ?? toBinary(ServerMessageSchema, message);
}

type SessionMethod = Definition<AgentMessage, ServerMessage>;

/** Adds a fast path for heartbeats, the most frequent message, to the session's codecs. */
function withHeartbeats(method: SessionMethod): SessionMethod {
  const { requestSerialize, requestDeserialize, responseDeserialize } = method;
  const read = <T extends AgentMessage | ServerMessage>(
    $typeName: T["$typeName"],
    bytes: Uint8Array,
  ): T | undefined => {
    const sequence = decodeHeartbeat(bytes);
    if (sequence === undefined) return undefined;
    const value = {
      $typeName: "heddle.control.v1.Heartbeat" as const,
      sequence,
      roundTripMs: 0,
      allowsDistance: false,
    };
    return { $typeName, kind: { case: "heartbeat", value } } as T;
  };
  return {
    ...method,
    requestSerialize: (message) => {
      const bytes = heartbeatOf(message);
      return bytes ? asBuffer(bytes) : requestSerialize(message);
    },
    requestDeserialize: (bytes) =>
      read<AgentMessage>("heddle.control.v1.AgentMessage", bytes) ?? requestDeserialize(bytes),
    responseDeserialize: (bytes) =>
      read<ServerMessage>("heddle.control.v1.ServerMessage", bytes) ?? responseDeserialize(bytes),
  };
}

function withBatchDecoder(method: Definitions["httpBatches"]): Definitions["httpBatches"] {
  const read = (bytes: Buffer) => decodeBatch(bytes) ?? method.requestDeserialize(bytes);
  return { ...method, requestDeserialize: read, responseDeserialize: read };
}

function heartbeatOf({ kind }: AgentMessage | ServerMessage): Uint8Array | undefined {
  const isPlain = kind.case === "heartbeat" && kind.value.roundTripMs === 0 && !kind.value.allowsDistance;
  return isPlain ? encodeHeartbeat(kind.value.sequence) : undefined;
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
