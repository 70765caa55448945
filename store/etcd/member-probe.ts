/**
 * Asks each configured member of etcd for one key, on the condition that it has a leader. The read is serializable, so it
 * costs the other members nothing.
 *
 * Members that only etcd's own list names are not contacted: their advertised URLs need not work from this host.
 */
import { create } from "@bufbuild/protobuf";
import type { ServiceError } from "@grpc/grpc-js";
import type { StoreMember } from "../store.ts";
import { calls } from "./calls.ts";
import type { Cluster } from "./cluster.ts";
import type { Member } from "./member.ts";
import { MemberListRequestSchema, RangeRequestSchema } from "./proto/gen/etcd_pb.ts";

export async function probeMembers(
  cluster: Cluster,
  key: Uint8Array,
  timeoutMs: number,
): Promise<readonly StoreMember[]> {
  const request = create(RangeRequestSchema, { key, serializable: true, keysOnly: true });
  const stateOf = async (member: Member): Promise<StoreMember["state"]> => {
    try {
      await member.ready(timeoutMs);
      const metadata = await cluster.metadata(member, timeoutMs);
      member.id = (await member.unary(calls.range, request, metadata, timeoutMs)).header?.memberId;
      return "answering";
    } catch (error) {
      const { details } = error as Partial<ServiceError>;
      if (details === "etcdserver: no leader") return "leaderless";
      // Any other refusal by etcd itself, such as that of an expired token, comes after its check of the leader.
      return typeof details === "string" && /^etcdserver: .*(auth|permission)/.test(details)
        ? "answering"
        : "silent";
    }
  };
  const probed = await Promise.all(
    cluster.members.map(async (member) => ({ address: member.address, state: await stateOf(member) })),
  );
  const working = cluster.members.find((_, at) => probed[at]?.state === "answering");
  return [...probed, ...(working ? await otherMembers(cluster, working, timeoutMs).catch(() => []) : [])];
}

async function otherMembers(cluster: Cluster, asked: Member, timeoutMs: number): Promise<StoreMember[]> {
  const metadata = await cluster.metadata(asked, timeoutMs);
  const { members } = await asked.unary(
    calls.memberList,
    create(MemberListRequestSchema),
    metadata,
    timeoutMs,
  );
  if (members.length <= cluster.members.length) return [];
  return members
    .map(({ ID: id, name, clientURLs: [url] }) => ({
      id,
      address: url?.replace(/^\w+:\/\//, "") ?? (name || id.toString(16)),
    }))
    .filter(({ id, address }) => !cluster.members.some((own) => own.id === id || own.address === address))
    .map(({ address }) => ({ address, state: "unobserved" }));
}
