/**
 * Observes the cluster, and changes it for one server at a time.
 *
 * The lock is a lease with a fixed id, so it needs no key and adds no revision. If its holder stalls for longer than the
 * lease, etcd's own check of each reconfiguration still protects the quorum.
 *
 * Cost of a view: one call per member. Unless the previous view still holds, each voter also gets a linearizable read and a list.
 */

import { type Ip, isPublicIp } from "../../../../base/addr/index.ts";
import { type Clock, waitInBackground } from "../../../../base/clock/index.ts";
import { detach } from "../../../../base/defects/index.ts";
import { FabricError, messageOf } from "../../../../base/errors/index.ts";
import { compareText } from "../../../../base/text/index.ts";
import type { EtcdAdmin, EtcdStatus, ListedMember } from "../../../../store/index.ts";
import { addressIn, clientAddress, peerUrl } from "./addresses.ts";
import {
  type ClusterView,
  isListCurrent,
  isUp,
  type MemberView,
  spareVoters,
  votersOf,
} from "./cluster-view.ts";
import { isNearQuota, type MemberLimits } from "./limits.ts";
import type { KnownMember } from "./member-directory.ts";

/** "heddle" in ASCII. */
const lockId = 0x68_65_64_64_6c_65n;

type Probe = EtcdStatus | "silent" | "foreign";
type Prober = (address: Ip) => Promise<Probe>;

export class ClusterClient {
  readonly #admin: EtcdAdmin;
  readonly #clock: Clock;
  readonly #limits: MemberLimits;
  readonly #dial: (address: Ip) => Ip;
  #movedLeaderFor: string | undefined;

  /** @param dial returns the address at which this host reaches a member; it may not reach its own public one */
  constructor(admin: EtcdAdmin, clock: Clock, limits: MemberLimits, dial = (address: Ip) => address) {
    this.#dial = dial;
    this.#admin = admin;
    this.#clock = clock;
    this.#limits = limits;
  }

  /**
   * Asks the known members and the server's own address. Never rejects.
   * @param previous the members of the last view, if all were up and the caller has other proof of the quorum
   */
  async view(known: readonly KnownMember[], own: Ip, previous?: readonly MemberView[]): Promise<ClusterView> {
    const probes = new Map<Ip, Promise<Probe>>();
    const probe = (address: Ip) => {
      const result = probes.get(address) ?? this.#probe(address);
      probes.set(address, result);
      return result;
    };
    const current =
      previous && (await this.#stillHolds(previous, probe))
        ? previous.map(listedPart)
        : await this.#list([...new Set([own, ...known.map(({ address }) => address)])], probe);
    // Another member that has a new public address publishes it for clients only at its next start.
    const locate = async <Listed extends KnownMember & { readonly peerAddress: Ip }>(member: Listed) => {
      const { id, address, peerAddress } = member;
      const isAt = async (ip: Ip) => Object(await probe(ip)).id === id;
      const mayHaveMoved =
        address !== peerAddress && isPublicIp(peerAddress) && peerAddress !== own && !(await isAt(own));
      const hasMoved = mayHaveMoved && !(await isAt(address)) && (await isAt(peerAddress));
      return hasMoved ? { ...member, address: peerAddress } : member;
    };
    for (const { address } of current ?? []) detach("probe a member of etcd", probe(address));
    const listed = current
      ? await Promise.all(current.map(locate))
      : known.map((member) => ({ ...member, peerAddress: member.address }));
    for (const { address } of listed) detach("probe a member of etcd", probe(address));
    const statuses = (await Promise.all(probes.values())).filter((each) => typeof each !== "string");
    const members = await Promise.all(
      listed.map(async (member): Promise<MemberView> => {
        const status = statuses.find(({ id }) => id === member.id);
        const isForeign = (await probe(member.address)) === "foreign";
        if (!status) return { ...member, isLeader: false, state: isForeign ? "foreign" : "silent" };
        const { leaderId, version, databaseBytes, usedBytes, progress } = status;
        const state = leaderId === undefined ? "leaderless" : "answering";
        const isLeader = leaderId === member.id;
        return { ...member, isLeader, state, version, databaseBytes, usedBytes, progress };
      }),
    );
    return {
      hasQuorum: current !== undefined,
      members: members.toSorted((a, b) => compareText(a.name, b.name)),
      lossesSurvived: current ? Math.max(0, spareVoters(members)) : 0,
      alarms: [...new Set(statuses.flatMap(({ alarms }) => alarms))],
    };
  }

  /** Runs the work under the lock. A full database grants no lease, so the work then runs without. */
  async locked<T>(view: ClusterView, ttlSeconds: number, work: () => Promise<T>): Promise<T> {
    if (view.alarms.includes("NOSPACE")) return work();
    const endMs = this.#clock.monotonicMs() + ttlSeconds * 1000;
    await this.#admin.grantLease(this.#via(view), lockId, ttlSeconds).catch((error: unknown) => {
      if (!messageOf(error).includes("lease already exists")) throw error;
      throw refused("lock the cluster", "another server is changing it; try again in a minute");
    });
    try {
      return await work();
    } finally {
      await this.unlock(view, endMs);
    }
  }

  /** Only for the holder of the lock. Never rejects. */
  async unlock(view: ClusterView, endMs = Number.POSITIVE_INFINITY): Promise<void> {
    // The work may have removed or restarted a member, or promoted the only one that is left.
    for (const { address } of view.members.filter(isUp)) {
      // After its time, the lease may be that of another server.
      if (this.#clock.monotonicMs() > endMs) break;
      const revoked = this.#admin.revokeLease(this.#at(address), lockId);
      if (
        await revoked.then(
          () => true,
          () => false,
        )
      )
        break;
    }
  }

  async addLearner(view: ClusterView, address: Ip): Promise<{ id: string; members: readonly KnownMember[] }> {
    const { id, members } = await this.#admin.addLearner(this.#via(view), peerUrl(address));
    // A joining etcd compares the URLs for peers with those of the cluster.
    return {
      id,
      members: members.map(fromList).map((each) => known({ ...each, address: each.peerAddress })),
    };
  }

  promote(view: ClusterView, { id }: MemberView): Promise<void> {
    return this.#admin.promote(this.#via(view), id);
  }

  update(view: ClusterView, { id }: MemberView, address: Ip): Promise<void> {
    return this.#admin.updatePeerUrl(this.#via(view), id, peerUrl(address));
  }

  /**
   * The leader also changes before a silent member leaves. Its socket to a lost host may be full, and closing that blocks
   * etcd for up to 10 s (`RemovePeer` in rafthttp). A blocked leader lets all leases run out; a new one extends them.
   */
  async remove(view: ClusterView, member: MemberView): Promise<void> {
    const at = this.#via(view, member);
    const rest = votersOf(view.members).flatMap(({ id }) => (id === member.id ? [] : id));
    const isLastStep = !member.isLearner && rest.length === 1;
    const leader = view.members.find(({ isLeader }) => isLeader);
    // etcd refuses a removal for some seconds after another change, and one new leader is enough.
    const needsNewLeader = member.state === "silent" && this.#movedLeaderFor !== member.id;
    await this.handOver(view, needsNewLeader && leader ? leader : member);
    this.#movedLeaderFor = member.id;
    if (isLastStep && !(await this.#admin.recordVoters(at, rest)))
      throw refused("record the voters", "another server wrote at the same time; try again");
    await this.#admin.remove(at, member.id);
    // A server may have recorded the previous voters in between.
    if (isLastStep) await this.#admin.recordVoters(at, rest).catch(() => false);
  }

  /**
   * Makes the store's record list a voter that is gone. The next open of the store then gives it a new id and begins a
   * recovery of the address plan, in one transaction. The record alone may be too old to show the lost voters.
   */
  async markForced(view: ClusterView): Promise<void> {
    if (!(await this.#admin.recordVoters(this.#via(view), [...view.members.map(({ id }) => id), "lost"])))
      throw refused("mark the store as recovered", "another server wrote at the same time; try again");
  }

  /**
   * Moves the leader's role away from the member, which spares the cluster an election. The role goes round the voters, so
   * that two slow ones do not keep it between them. Returns true if it has moved.
   */
  async handOver({ members }: ClusterView, member: MemberView): Promise<boolean> {
    const others = votersOf(members).filter((each) => each.id !== member.id && isUp(each));
    const next = others.find(({ name }) => compareText(name, member.name) > 0) ?? others[0];
    if (!member.isLeader || !next) return false;
    await this.#admin.moveLeader(this.#at(member.address), next.id);
    return true;
  }

  defragment({ address }: MemberView): Promise<void> {
    return this.#admin.defragment(this.#at(address), this.#limits.careMs);
  }

  /** Frees the space of a full database, and allows writes again if that was enough. A learner looks after itself. */
  async reclaim(view: ClusterView): Promise<void> {
    const { careMs } = this.#limits;
    await this.#admin.compact(this.#via(view), careMs).catch((error: unknown) => {
      if (!messageOf(error).includes("has been compacted")) throw error;
    });
    let isRoomy = true;
    for (const member of votersOf(view.members).filter(isUp)) {
      const status = () => this.#admin.status(this.#at(member.address), careMs);
      const isSmall = async () => !isNearQuota((await status()).databaseBytes, this.#limits);
      if (!(await isSmall())) await this.defragment(member);
      if (!(await isSmall())) isRoomy = false;
    }
    if (isRoomy) await this.#admin.clearSpaceAlarms(this.#via(view));
  }

  /** Closes the connections to all but these addresses. */
  keepOnly(addresses: readonly Ip[]): void {
    this.#admin.keepOnly(addresses.map((address) => this.#at(address)));
  }

  #at(address: Ip): string {
    return clientAddress(this.#dial(address));
  }

  /** Returns the address of a voter that can take a call, preferably the leader. */
  #via({ members }: ClusterView, except?: MemberView): string {
    const voters = votersOf(members).filter((member) => isUp(member) && member.id !== except?.id);
    const chosen = voters.find(({ isLeader }) => isLeader) ?? voters[0];
    if (!chosen) throw refused("reach etcd", "no voter answers", "start the other servers");
    return this.#at(chosen.address);
  }

  /** A silent member delays the list by `retryMs` at most. */
  async #stillHolds(members: readonly MemberView[], probe: Prober): Promise<boolean> {
    const verdicts = members.map(async (member) => {
      const status = await probe(member.address);
      return typeof status !== "string" && isListCurrent(member, status);
    });
    const all = await waitInBackground(this.#clock, this.#limits.retryMs, Promise.all(verdicts));
    return all?.every(Boolean) ?? false;
  }

  /** Returns undefined if no voter can prove a quorum. */
  async #list(addresses: readonly Ip[], probe: Prober) {
    const lists = addresses.map(async (address) => {
      const status = await probe(address);
      const isUseful = typeof status !== "string" && !status.isLearner && status.leaderId !== undefined;
      if (!isUseful) throw refused("list the members", `${address} is no voter with a leader`);
      return this.#admin.currentMembers(this.#at(address), this.#limits.probeMs);
    });
    return (await Promise.any(lists).catch(() => undefined))?.map(fromList);
  }

  async #probe(address: Ip): Promise<Probe> {
    try {
      return await this.#admin.status(this.#at(address), this.#limits.probeMs);
    } catch (error) {
      return /TLS failed: .*(verify|signature|issuer|self.signed)/.test(messageOf(error))
        ? "foreign"
        : "silent";
    }
  }
}

export function refused(action: string, why: string, fix?: string): FabricError {
  return new FabricError("ETCD_CHANGE_REFUSED", `${action}: ${why}`, { fix });
}

/** Returns the members of a view that are kept on disk. */
export function known({ id, name, address, isLearner }: KnownMember): KnownMember {
  return { id, name, address, isLearner };
}

function listedPart(member: MemberView) {
  return { ...known(member), peerAddress: member.peerAddress };
}

function fromList({ id, name, isLearner, clientUrl, peerUrl: url }: ListedMember) {
  return { id, name, isLearner, address: addressIn(clientUrl ?? url), peerAddress: addressIn(url) };
}
