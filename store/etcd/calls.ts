/** etcd's methods: a path and two codecs each. Source: etcd's api/etcdserverpb/rpc.proto. */
import { type DescMessage, fromBinary, type MessageShape, toBinary } from "@bufbuild/protobuf";
import type { CallFailure } from "./call-failure.ts";
import {
  AuthenticateRequestSchema,
  AuthenticateResponseSchema,
  LeaseGrantRequestSchema,
  LeaseGrantResponseSchema,
  LeaseKeepAliveRequestSchema,
  LeaseKeepAliveResponseSchema,
  LeaseRevokeRequestSchema,
  LeaseRevokeResponseSchema,
  MemberListRequestSchema,
  MemberListResponseSchema,
  PutRequestSchema,
  PutResponseSchema,
  RangeRequestSchema,
  RangeResponseSchema,
  TxnRequestSchema,
  TxnResponseSchema,
  WatchRequestSchema,
  WatchResponseSchema,
} from "./proto/gen/etcd_pb.ts";

export interface Call<Input, Output> {
  readonly path: string;
  readonly encode: (message: Input) => Uint8Array;
  readonly decode: (bytes: Uint8Array) => Output;
  /** Default: `answerBytesMax`. */
  readonly replyBytesMax?: number;
}

/** Headers of a call. */
export type Metadata = Readonly<Record<string, string>>;

export interface ReplyReader<Output> {
  reply(message: Output): void;
  /** Called once and last, unless the caller has cancelled. Without a failure, etcd ended the call with status OK. */
  ended(failure?: CallFailure): void;
}

export interface OpenCall<Input> {
  write(message: Input): void;
  cancel(): void;
}

export const calls = {
  range: call("KV/Range", RangeRequestSchema, RangeResponseSchema),
  put: call("KV/Put", PutRequestSchema, PutResponseSchema),
  txn: call("KV/Txn", TxnRequestSchema, TxnResponseSchema),
  watch: call("Watch/Watch", WatchRequestSchema, WatchResponseSchema),
  leaseGrant: call("Lease/LeaseGrant", LeaseGrantRequestSchema, LeaseGrantResponseSchema),
  leaseRevoke: call("Lease/LeaseRevoke", LeaseRevokeRequestSchema, LeaseRevokeResponseSchema),
  leaseKeepAlive: call("Lease/LeaseKeepAlive", LeaseKeepAliveRequestSchema, LeaseKeepAliveResponseSchema),
  memberList: call("Cluster/MemberList", MemberListRequestSchema, MemberListResponseSchema),
  authenticate: call("Auth/Authenticate", AuthenticateRequestSchema, AuthenticateResponseSchema),
} as const;

export function call<Input extends DescMessage, Output extends DescMessage>(
  path: string,
  input: Input,
  output: Output,
): Call<MessageShape<Input>, MessageShape<Output>> {
  return {
    path: `/etcdserverpb.${path}`,
    encode: (message) => toBinary(input, message),
    decode: (bytes) => fromBinary(output, bytes),
  };
}
