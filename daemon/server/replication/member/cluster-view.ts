/** The cluster as one server sees it, and the arithmetic of its quorum. */
import type { Ip } from "../../../../base/addr/index.ts";
import { compareVersions } from "../../../../base/text/index.ts";
import type { EtcdStatus } from "../../../../store/index.ts";
import type { KnownMember } from "./member-directory.ts";
import type { Whereabouts } from "./whereabouts.ts";

/** `name` is empty until the member has started. */
export interface MemberView extends KnownMember {
  /** The address at which the other members look for it. It differs from `address` for a moment after a change. */
  readonly peerAddress: Ip;
  readonly isLeader: boolean;
  /** The addresses that its server has published. */
  readonly machine?: Whereabouts | undefined;
  /** `foreign`: the etcd at its address has another authority, as the survivor of a forced new cluster has. */
  readonly state: "answering" | "leaderless" | "silent" | "foreign";
  /** These are known only for a member that responds. */
  readonly version?: string;
  readonly databaseBytes?: number;
  readonly usedBytes?: number;
  readonly progress?: EtcdStatus["progress"];
}

export interface ClusterView {
  /** Without a quorum, the members are those that this server saw last. */
  readonly hasQuorum: boolean;
  readonly members: readonly MemberView[];
  /** Further voters that may fail while writes still work. */
  readonly lossesSurvived: number;
  /** etcd's names, such as `NOSPACE`. */
  readonly alarms: readonly string[];
  /** Names the members whose version should be replaced. Only the last view of a running server has it. */
  readonly advice?: string | undefined;
}

export const isUp = ({ state }: MemberView) => state === "answering";
export const votersOf = (members: readonly MemberView[]) => members.filter(({ isLearner }) => !isLearner);
export const labelOf = ({ name, address }: KnownMember) => name || address;

/** Returns the answering voters beyond the majority; negative if they are no majority. */
export function spareVoters(members: readonly MemberView[]): number {
  const voters = votersOf(members);
  return voters.filter(isUp).length - (Math.floor(voters.length / 2) + 1);
}

/** True if this member responds, and so few other voters do that they could elect no leader. */
export function hasLostMajority({ hasQuorum, members }: ClusterView, ownId: string | undefined): boolean {
  const responds = ({ state }: MemberView) => state === "answering" || state === "leaderless";
  const voters = votersOf(members);
  const isHeard = members.some((member) => member.id === ownId && responds(member));
  return !hasQuorum && isHeard && voters.filter(responds).length <= voters.length / 2;
}

/**
 * True if two members seem to have different data, because an entry of the log raises the revision by one at most. etcd
 * does not read both numbers at the same moment, so a single view proves nothing.
 */
export function seemDiverged(members: readonly MemberView[]): boolean {
  const all = members.filter(isUp).flatMap(({ progress }) => progress ?? []);
  return all.some((a) => all.some((b) => a.revision - b.revision > Math.max(0, a.entry - b.entry)));
}

/**
 * True if the status shows that the list of members is still that of the member's view. Every change of the list is an entry of
 * the log that leaves the revision alone, so it widens the gap between the two numbers. Ordinary writes raise both.
 */
export function isListCurrent({ id, isLeader, progress }: MemberView, status: EtcdStatus): boolean {
  const gapOf = ({ entry, revision }: EtcdStatus["progress"]) => entry - revision;
  const hasSameRole = status.leaderId !== undefined && isLeader === (status.leaderId === id);
  return (
    status.id === id && hasSameRole && progress !== undefined && gapOf(progress) === gapOf(status.progress)
  );
}

export function oldestVersion(members: readonly MemberView[]): string | undefined {
  return members.flatMap(({ version }) => version ?? []).toSorted(compareVersions)[0];
}

/** Returns the names of the voters that do not answer, for a message. */
export function votersDown(members: readonly MemberView[]): string {
  return votersOf(members)
    .flatMap((member) => (isUp(member) ? [] : labelOf(member)))
    .join(", ");
}
