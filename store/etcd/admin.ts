/**
 * etcd's Cluster and Maintenance calls, for the servers that run etcd themselves. Each call goes once to one member, given
 * as `HOST:PORT`, and rejects with an error whose message has etcd's reason. Ids of members are hexadecimal.
 */
import { createSecureContext, type SecureContext } from "node:tls";
import { create, type DescMessage, type MessageInitShape, type MessageShape } from "@bufbuild/protobuf";
import { tlsTrust } from "../../base/files/index.ts";
import { encodeStoreRecord, storeRecordOf } from "../core/store-record.ts";
import { defaultStorePrefix } from "../engine-access.ts";
import { call } from "./calls.ts";
import { Keyspace } from "./keyspace.ts";
import { etcdLimits } from "./limits.ts";
import { Member } from "./member.ts";
import * as wire from "./proto/gen/etcd_pb.ts";
import { putRequest, wireCompare } from "./txn-plan.ts";

export interface ListedMember {
  readonly id: string;
  /** Empty until the member has started. */
  readonly name: string;
  readonly peerUrl: string;
  readonly clientUrl: string | undefined;
  readonly isLearner: boolean;
}

export interface EtcdStatus {
  readonly id: string;
  readonly leaderId: string | undefined;
  readonly isLearner: boolean;
  readonly version: string;
  readonly databaseBytes: number;
  readonly usedBytes: number;
  /** The last entry of the log that the member has applied, and its revision afterwards. */
  readonly progress: { readonly entry: number; readonly revision: number };
  /** Alarms of the whole cluster, such as `NOSPACE`. */
  readonly alarms: readonly string[];
}

const deactivate = 2;
const noSpace = 1;
const { storeKey } = new Keyspace(defaultStorePrefix);

export class EtcdAdmin {
  readonly #tls: SecureContext;
  readonly #members = new Map<string, Member>();

  /** The texts are PEM. */
  constructor(tls: { readonly ca: string; readonly cert: string; readonly key: string }) {
    this.#tls = createSecureContext({ ...tls, ...tlsTrust(Buffer.from(tls.ca)) });
  }

  /** A learner and a member without a leader answer too. */
  async status(at: string, timeoutMs: number): Promise<EtcdStatus> {
    const path = "Maintenance/Status";
    const status = await this.#ask(at, path, wire.EmptySchema, {}, wire.StatusResponseSchema, timeoutMs);
    return {
      id: (status.header?.memberId ?? 0n).toString(16),
      leaderId: status.leader === 0n ? undefined : status.leader.toString(16),
      isLearner: status.isLearner,
      version: status.version,
      databaseBytes: Number(status.dbSize),
      usedBytes: Number(status.dbSizeInUse),
      progress: { entry: Number(status.raftAppliedIndex), revision: Number(status.header?.revision ?? 0n) },
      alarms: status.errors.flatMap((text) => /alarm:\s*(\w+)/.exec(text)?.[1] ?? []),
    };
  }

  /** Before etcd 3.5 the list may be stale, so a linearizable read precedes it. A result therefore proves a quorum. */
  async currentMembers(at: string, timeoutMs: number): Promise<readonly ListedMember[]> {
    await this.#readRecord(at, timeoutMs);
    const list = wire.MemberListResponseSchema;
    return (await this.#ask(at, "Cluster/MemberList", wire.EmptySchema, {}, list, timeoutMs)).members.map(
      listed,
    );
  }

  /** Returns the new id, and all members with the new one. */
  async addLearner(at: string, peerUrl: string): Promise<{ id: string; members: readonly ListedMember[] }> {
    const { member, members } = await this.#ask(
      at,
      "Cluster/MemberAdd",
      wire.MemberAddRequestSchema,
      { peerURLs: [peerUrl], isLearner: true },
      wire.MemberAddResponseSchema,
    );
    return { id: (member?.ID ?? 0n).toString(16), members: members.map(listed) };
  }

  promote(at: string, id: string): Promise<void> {
    return this.#tell(at, "Cluster/MemberPromote", wire.MemberRequestSchema, { ID: idOf(id) });
  }

  remove(at: string, id: string): Promise<void> {
    return this.#tell(at, "Cluster/MemberRemove", wire.MemberRequestSchema, { ID: idOf(id) });
  }

  updatePeerUrl(at: string, id: string, peerUrl: string): Promise<void> {
    const request = { ID: idOf(id), peerURLs: [peerUrl] };
    return this.#tell(at, "Cluster/MemberUpdate", wire.MemberUpdateRequestSchema, request);
  }

  /** Only the leader accepts this call. */
  moveLeader(at: string, toId: string): Promise<void> {
    return this.#tell(at, "Maintenance/MoveLeader", wire.MemberRequestSchema, { ID: idOf(toId) });
  }

  /**
   * Writes the voters into the store's record. A store takes a shrink to one voter that the record does not know for a
   * forced new cluster (membership.ts). Returns false if another writer was faster.
   */
  async recordVoters(at: string, ids: readonly string[]): Promise<boolean> {
    const [kv] = (await this.#readRecord(at)).kvs;
    const record = kv && storeRecordOf(kv.value);
    if (!kv || !record) return true;
    const request = {
      compare: [wireCompare(storeKey, { modRevision: Number(kv.modRevision) })],
      success: [putRequest(storeKey, encodeStoreRecord({ ...record, members: ids.toSorted() }))],
    };
    return (await this.#ask(at, "KV/Txn", wire.TxnRequestSchema, request, wire.TxnResponseSchema)).succeeded;
  }

  /** Discards all history. */
  async compact(at: string, timeoutMs: number): Promise<void> {
    const revision = (await this.#readRecord(at)).header?.revision ?? 0n;
    await this.#tell(at, "KV/Compact", wire.CompactionRequestSchema, { revision, physical: true }, timeoutMs);
  }

  /** The member serves nothing meanwhile. */
  defragment(at: string, timeoutMs: number): Promise<void> {
    return this.#tell(at, "Maintenance/Defragment", wire.EmptySchema, {}, timeoutMs);
  }

  async clearSpaceAlarms(at: string): Promise<void> {
    const path = "Maintenance/Alarm";
    const { alarms } = await this.#ask(at, path, wire.AlarmRequestSchema, {}, wire.AlarmResponseSchema);
    for (const { memberID, alarm } of alarms.filter((each) => each.alarm === noSpace))
      await this.#tell(at, path, wire.AlarmRequestSchema, { action: deactivate, memberID, alarm });
  }

  /** Fails while a lease with this id exists. */
  grantLease(at: string, id: bigint, ttlSeconds: number): Promise<void> {
    return this.#tell(at, "Lease/LeaseGrant", wire.LeaseGrantRequestSchema, { id, ttl: BigInt(ttlSeconds) });
  }

  revokeLease(at: string, id: bigint): Promise<void> {
    return this.#tell(at, "Lease/LeaseRevoke", wire.LeaseRevokeRequestSchema, { id });
  }

  /** Closes all other connections. A later call opens a new one. */
  keepOnly(addresses: readonly string[]): void {
    for (const [address, member] of this.#members) {
      if (addresses.includes(address)) continue;
      member.close();
      this.#members.delete(address);
    }
  }

  #readRecord(at: string, timeoutMs?: number) {
    const request = { key: storeKey };
    return this.#ask(at, "KV/Range", wire.RangeRequestSchema, request, wire.RangeResponseSchema, timeoutMs);
  }

  async #tell<Input extends DescMessage>(
    at: string,
    path: string,
    input: Input,
    request: MessageInitShape<Input>,
    timeoutMs?: number,
  ): Promise<void> {
    await this.#ask(at, path, input, request, wire.EmptySchema, timeoutMs);
  }

  async #ask<Input extends DescMessage, Output extends DescMessage>(
    at: string,
    path: string,
    input: Input,
    request: MessageInitShape<Input>,
    output: Output,
    timeoutMs: number = etcdLimits.requestTimeoutMs,
  ): Promise<MessageShape<Output>> {
    const member = this.#members.get(at) ?? new Member(at, () => this.#tls, etcdLimits);
    this.#members.set(at, member);
    await member.ready(timeoutMs);
    return member.unary(call(path, input, output), create(input, request), {}, timeoutMs);
  }
}

function idOf(id: string): bigint {
  return BigInt(`0x${id}`);
}

function listed({ ID, name, peerURLs, clientURLs, isLearner }: wire.MemberListResponse_Member): ListedMember {
  return { id: ID.toString(16), name, peerUrl: peerURLs[0] ?? "", clientUrl: clientURLs[0], isLearner };
}
