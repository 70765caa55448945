/**
 * Decides the next step of the cluster from one view of it. The functions are pure; `cluster-client.ts` takes a step
 * under the cluster's lock, after it has decided again on a new view (docs/internals/invariants.md#supervised-etcd).
 *
 * Always holds:
 * - No step leaves the answering voters without a majority.
 * - There is at most one learner, which is all that etcd 3.4 and 3.5 allow.
 * - A second voter exists only during a change: a third member joins, or one of the two is about to be removed.
 */
import { type Ip, parseIp } from "../../../../base/addr/index.ts";
import { shellWord } from "../../../../base/text/index.ts";
import {
  type ClusterView,
  isUp,
  labelOf,
  type MemberView,
  spareVoters,
  votersDown,
  votersOf,
} from "./cluster-view.ts";
import { isNearQuota, type MemberLimits } from "./limits.ts";
import type { Move } from "./member-directory.ts";

export interface Self {
  readonly name: string;
  readonly address: Ip;
  readonly id?: string | undefined;
  readonly elders: readonly string[];
  /** The version that a restart would run. */
  readonly installed?: string | undefined;
  /** True if the file of the running etcd was replaced, as by a package that was rebuilt with a newer Go. */
  readonly isReplaced?: boolean;
  readonly moves?: readonly Move[];
  /** True if the running etcd has the larger quota of a learner. */
  readonly hasLearnerQuota?: boolean;
}

/** Conditions that have lasted for their time limit. */
export interface Overdue {
  readonly learner: boolean;
  readonly twoVoters: boolean;
  /** The cluster gives clients another address for this member than its own. */
  readonly misdirected: boolean;
  /** True if this server may compact, defragment or restart again. */
  readonly care: boolean;
}

export type Step =
  | {
      readonly kind: "promote" | "remove" | "rejoin" | "defragment" | "restart";
      readonly member: MemberView;
    }
  | { readonly kind: "update"; readonly member: MemberView; readonly address: Ip }
  | { readonly kind: "add" | "reclaim" | "none" }
  /** `wait` may end by itself soon, and `refuse` does not. */
  | { readonly kind: "wait" | "refuse"; readonly why: string; readonly fix?: string | undefined };

const none: Step = { kind: "none" };
const learnerOf = ({ members }: ClusterView) => members.find(({ isLearner }) => isLearner);
const isReady = (learner: MemberView) => learner.name !== "" && isUp(learner);

/** Returns, per condition, a key that stays the same while the condition lasts. */
export function conditionsOf(view: ClusterView): Record<"learner" | "twoVoters", string | undefined> {
  const learner = view.hasQuorum ? learnerOf(view) : undefined;
  const voters = votersOf(view.members);
  const isTwo = view.hasQuorum && voters.length === 2 && !learner;
  return {
    learner: learner && (voters.length > 1 || !isReady(learner)) ? learner.id : undefined,
    twoVoters: isTwo
      ? voters
          .map(({ id }) => id)
          .toSorted()
          .join()
      : undefined,
  };
}

/** The step of a server's steward. It defragments, restarts and rejoins only its own member. */
export function stewardStep(view: ClusterView, self: Self, overdue: Overdue, limits: MemberLimits): Step {
  const own = view.members.find(({ id }) => id === self.id);
  if (!view.hasQuorum || !own) return none;
  const { databaseBytes = 0, usedBytes = 0 } = own;
  // etcd cannot defragment a learner (etcd#21740), whose alarm would stop the voters too. A restart raises its quota.
  if (own.isLearner && !self.hasLearnerQuota && isNearQuota(databaseBytes, limits))
    return { kind: "restart", member: own };
  if (view.alarms.includes("NOSPACE") && overdue.care) return { kind: "reclaim" };
  const move = addressStep(view, own, self);
  if (move) return move;
  // The member has moved, or a copy of this machine has published its address. etcd publishes the right one only at its start.
  const maySpare = spareVoters(view.members) > 0 || view.members.every(isUp);
  if (overdue.misdirected && overdue.care && maySpare) return { kind: "restart", member: own };
  const voters = votersOf(view.members);
  const learner = learnerOf(view);
  // The learner beside a single voter is a server at rest. If it is down, it may only be rebooting.
  if (learner && (voters.length > 1 || learner.name === "")) {
    if (overdue.learner) return { kind: "remove", member: learner };
    return isReady(learner) ? { kind: "promote", member: learner } : none;
  }
  if (!view.members.every(isUp)) return none;
  if (voters.length === 2) {
    const isYounger = voters.some(({ id }) => self.elders.includes(id));
    return isYounger && overdue.twoVoters ? { kind: "rejoin", member: own } : none;
  }
  if (!overdue.care) return none;
  const isOutdated = self.installed !== undefined && (self.installed !== own.version || self.isReplaced);
  if (isOutdated && (own.isLearner || spareVoters(view.members) > 0)) return { kind: "restart", member: own };
  const isSparse = databaseBytes - usedBytes >= Math.max(limits.unusedBytesMax, usedBytes);
  return isSparse && !own.isLearner ? { kind: "defragment", member: own } : none;
}

/** Returns the step that brings the cluster closer to the addresses at which its members are; undefined if it has them. */
export function addressStep(view: ClusterView, own: MemberView, self: Self): Step | undefined {
  // An update would make a voter of a learner (etcd#21694), so a learner joins again instead.
  const others = votersOf(view.members).flatMap((member) => {
    const move = self.moves?.find(({ name, from }) => name === member.name && from === member.peerAddress);
    return move ? { member, address: move.to } : [];
  });
  const due = [...others, { member: own, address: self.address }].find(
    ({ member, address }) => member.peerAddress !== address,
  );
  if (!due) return undefined;
  if (due.member.isLearner) return { kind: "rejoin", member: own };
  const holder = view.members.find(({ peerAddress }) => peerAddress === due.address);
  if (!holder) return { kind: "update", ...due };
  if (isUp(holder) && holder.address === due.address)
    return refuse(`${labelOf(holder)} has the address ${due.address} too`, "choose another with --advertise");
  if (holder.isLearner)
    return wait(
      `the learner ${labelOf(holder)} had ${due.address}`,
      `start it, or ${forget(labelOf(holder))}`,
    );
  // etcd gives an address to one member, so after a swap the other must give way. Its own server then moves it on.
  return { kind: "update", member: holder, address: parkingAddress(view) };
}

/** Returns an address that no member has, and that leads to no other host (RFC 1122 section 3.2.1.3). */
function parkingAddress({ members }: ClusterView): Ip {
  const candidates = members.map((_, at) => parseIp(`127.255.255.${at + 1}`));
  return candidates.find((ip) => !members.some(({ peerAddress }) => peerAddress === ip)) as Ip;
}

/** The step of a server that is not a member yet. It makes room for itself, so joins take turns without a list. */
export function joinStep(
  view: ClusterView,
  self: Pick<Self, "name" | "address">,
  overdue: Pick<Overdue, "learner">,
  limits: MemberLimits,
): Step {
  if (!view.hasQuorum) return noQuorum(view);
  const clashes = view.members.filter(
    ({ name, address, peerAddress }) => name === self.name || [address, peerAddress].includes(self.address),
  );
  const isEarlierAttempt = ({ isLearner, name, peerAddress }: MemberView) =>
    isLearner && peerAddress === self.address && ["", self.name].includes(name);
  const other = clashes.find((member) => !isEarlierAttempt(member));
  if (other) {
    const label = labelOf(other);
    const ifLost = isUp(other) ? "" : `, or ${forget(label)}`;
    return refuse(
      `${label} at ${other.address} is a member already`,
      `choose another name and address${ifLost}`,
    );
  }
  if (clashes[0]) return { kind: "remove", member: clashes[0] };
  if (view.members.length >= limits.membersMax)
    return refuse(`the cluster has the maximum of ${limits.membersMax} members`, "let one leave first");
  const down = votersOf(view.members).find((member) => !isUp(member));
  if (down) return wait(`no answer from ${labelOf(down)}`, `start that server, or ${forget(labelOf(down))}`);
  const learner = learnerOf(view);
  if (!learner) return { kind: "add" };
  if (overdue.learner) return { kind: "remove", member: learner };
  if (isReady(learner)) return { kind: "promote", member: learner };
  return wait(
    `the learner ${labelOf(learner)} has not caught up`,
    `start it, or ${forget(labelOf(learner))}`,
  );
}

/** The step towards a cluster without a member; `none` when it is gone. */
export function removalStep(view: ClusterView, isTarget: (member: MemberView) => boolean): Step {
  if (!view.hasQuorum) return noQuorum(view);
  const member = view.members.find(isTarget);
  if (!member) return none;
  const rest = view.members.filter((each) => each !== member);
  if (spareVoters(rest) >= 0) return { kind: "remove", member };
  if (votersOf(rest).length > 0)
    return refuse("the other voters would have no quorum", `first start or forget ${votersDown(rest)}`);
  const learner = learnerOf(view);
  if (learner && isReady(learner)) return { kind: "promote", member: learner };
  return refuse(
    `${labelOf(member)} has the only working copy of the store`,
    "first start or join another server",
  );
}

function noQuorum({ members }: ClusterView): Step {
  const silent = votersDown(members.filter(({ state }) => state !== "leaderless"));
  // Without any answer, nothing is known about the quorum.
  if (silent !== "" && members.every(({ state }) => state === "silent"))
    return wait("no member of etcd answers", `check the firewall of ${silent}, and that Heddle runs there`);
  return wait("etcd has no quorum", `start ${silent || "the other servers"}, or check the firewall`);
}

const forget = (name: string) => `run \`heddle server forget ${shellWord(name)}\``;
const wait = (why: string, fix: string): Step => ({ kind: "wait", why, fix });
const refuse = (why: string, fix: string): Step => ({ kind: "refuse", why, fix });
