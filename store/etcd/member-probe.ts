/**
 * Asks each member of etcd for one key, on the condition that it has a leader. The read is serializable, so it costs the
 * other members nothing.
 *
 * A member that only etcd's own list names still counts towards the quorum. It is asked at its advertised URL if a working
 * member proves that such URLs work from this host. Otherwise its silence would prove nothing, and it is not observed.
 */
import { create } from "@bufbuild/protobuf";
import type { StoreMember } from "../store.ts";
import { type CallFailure, unavailable } from "./call-failure.ts";
import { calls } from "./calls.ts";
import type { Cluster } from "./cluster.ts";
import type { Member } from "./member.ts";
import { votersOf } from "./membership.ts";
import {
  MemberListRequestSchema,
  type MemberListResponse_Member,
  RangeRequestSchema,
} from "./proto/gen/etcd_pb.ts";

export interface ProbedMembers {
  readonly members: readonly StoreMember[];
  /** Undefined if no member has listed them. */
  readonly voters?: readonly string[];
}

export async function probeMembers(
  cluster: Cluster,
  key: Uint8Array,
  timeoutMs: number,
): Promise<ProbedMembers> {
  const probe = (member: Member) => stateOf(cluster, member, key, timeoutMs);
  const configured = cluster.members.map(async (member) => ({ member, state: await probe(member) }));
  // The first member that answers gives the list, so that silent members of both kinds wait at the same time.
  const list = await Promise.any(
    configured.map(async (probed) => {
      const { member, state } = await probed;
      if (state !== "answering") throw unavailable(`list the members at ${member.address}`, `it is ${state}`);
      const metadata = await cluster.metadata(member, timeoutMs);
      const { members } = await member.unary(
        calls.memberList,
        create(MemberListRequestSchema),
        metadata,
        timeoutMs,
      );
      return {
        members,
        isAdvertised: members.some((each) => each.ID === member.id && advertises(each, member)),
      };
    }),
  ).catch(() => undefined);
  if (!list)
    return {
      members: (await Promise.all(configured)).map(({ member: { address }, state }) => ({ address, state })),
    };

  const isOwn = (listed: MemberListResponse_Member) => cluster.members.some((own) => isSame(listed, own));
  const others = list.members.filter((listed) => !listed.isLearner && !isOwn(listed));
  const asked = list.isAdvertised ? others.filter(({ clientURLs }) => clientURLs.length > 0) : [];
  cluster.keepUnlisted(asked.map(addressOf));
  const states = new Map(asked.map((listed) => [listed, probe(cluster.unlisted(addressOf(listed)))]));

  const members: StoreMember[] = [];
  const probed = await Promise.all(configured);
  // The probes have told the ids of further members.
  const unmatched = new Set(others.filter((listed) => !isOwn(listed)));
  for (const { member, state } of probed) {
    const listed =
      list.members.find((each) => isSame(each, member)) ??
      [...unmatched].find((each) => state === "silent" && isAwaitedAt(each, member));
    if (listed) unmatched.delete(listed);
    // Without proof of the advertised URLs, an address that never answered may be another name of a listed member.
    const isRemoved = !listed && state === "silent" && (list.isAdvertised || unmatched.size === 0);
    members.push({
      address: member.address,
      state,
      ...(listed && voter(listed)),
      ...(isRemoved && { isRemoved }),
    });
  }
  for (const listed of unmatched) {
    const state = listed.clientURLs.length === 0 ? "silent" : ((await states.get(listed)) ?? "unobserved");
    members.push({ address: addressOf(listed), state, ...voter(listed) });
  }
  return { members, voters: votersOf(list) };
}

async function stateOf(
  cluster: Cluster,
  member: Member,
  key: Uint8Array,
  timeoutMs: number,
): Promise<StoreMember["state"]> {
  try {
    await member.ready(timeoutMs);
    const metadata = await cluster.metadata(member, timeoutMs);
    const request = create(RangeRequestSchema, { key, serializable: true, keysOnly: true });
    member.id = (await member.unary(calls.range, request, metadata, timeoutMs)).header?.memberId;
    return "answering";
  } catch (error) {
    const { details } = error as Partial<CallFailure>;
    if (details === "etcdserver: no leader") return "leaderless";
    // Any other refusal by etcd itself, such as that of an expired token, comes after its check of the leader.
    return typeof details === "string" && /^etcdserver: .*(auth|permission)/.test(details)
      ? "answering"
      : "silent";
  }
}

function isSame(listed: MemberListResponse_Member, own: Member): boolean {
  return listed.ID === own.id || advertises(listed, own);
}

/** A member that has never started advertises only its URL for peers, which has another port. */
function isAwaitedAt(listed: MemberListResponse_Member, { address }: Member): boolean {
  const hostOf = (hostPort: string) => hostPort.replace(/:\d+$/, "");
  return listed.clientURLs.length === 0 && hostOf(addressOf(listed)) === hostOf(address);
}

function advertises({ clientURLs }: MemberListResponse_Member, { address }: Member): boolean {
  return clientURLs.some((url) => withoutScheme(url) === address);
}

function addressOf({ ID, clientURLs, peerURLs }: MemberListResponse_Member): string {
  return withoutScheme(clientURLs[0] ?? peerURLs[0] ?? ID.toString(16));
}

function withoutScheme(url: string): string {
  return url.replace(/^\w+:\/\//, "");
}

function voter({ ID, isLearner }: MemberListResponse_Member): Pick<StoreMember, "voterId"> {
  return isLearner ? {} : { voterId: ID.toString(16) };
}
