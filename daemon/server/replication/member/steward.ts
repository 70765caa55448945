/**
 * One pass of a server's care: it keeps the member running, continues a join, and takes one step of `decisions.ts`.
 * Every server runs it, so the cluster needs no particular one. The caller runs one method at a time.
 */

import { FabricError, type Fault, faultOf, isFabricError, messageOf } from "../../../../base/errors/index.ts";
import { refused } from "./cluster-client.ts";
import { type ClusterView, isUp, labelOf, type MemberView, seemDiverged } from "./cluster-view.ts";
import { Conditions } from "./conditions.ts";
import { addressStep, conditionsOf, joinStep, type Overdue, type Step, stewardStep } from "./decisions.ts";
import { EvidenceLog } from "./evidence.ts";
import type { LocalMember } from "./local-member.ts";

type Decide = (view: ClusterView) => Step;

export class Steward {
  /** The version that a restart would run. */
  installed: string | undefined;
  /** True if a learner has waited for its promotion for longer than a healthy join takes. */
  isLearnerLate = false;
  /** True if the members have had different data in every view for `divergedMs`. */
  isDiverged = false;
  /** Why a restart would find no program. */
  programProblem: Fault | undefined;
  readonly evidence: EvidenceLog;
  readonly #local: LocalMember;
  readonly #onStep: (step: string) => void;
  readonly #conditions: Conditions;
  #nextCareMs = 0;
  #nextFilesMs = 0;
  #nextHandOverMs = 0;

  constructor(local: LocalMember, onStep: (step: string) => void) {
    this.#local = local;
    this.#conditions = new Conditions(local.options.clock);
    this.evidence = new EvidenceLog(local);
    this.#onStep = onStep;
  }

  /** Returns the step that it has taken, or the reason for none. @throws the failure of the step */
  async pass(): Promise<Step> {
    const local = this.#local;
    if (local.record.phase === "removed") {
      await local.process.stop();
      await local.access.apply();
      return { kind: "none" };
    }
    local.followAddress();
    await this.#tendFiles();
    await this.supervise();
    const view = await local.observe(local.record.phase === "member");
    await local.access.findNeighbours(view);
    await local.access.apply();
    this.#adoptAddress(view);
    const mayHaveSwitched = ({ state }: MemberView) =>
      state === "foreign" || (state === "silent" && local.record.nextAuthority !== undefined);
    if (await local.followSuccessor(view.members.filter(mayHaveSwitched))) {
      const { successor } = local.record;
      this.#onStep(
        successor ? `stop etcd, because ${successor} has gone on without it` : "take the new authority",
      );
      await this.supervise();
      return { kind: "none" };
    }
    // The host may have a new source address, such as a temporary one of IPv6, which the others then refuse.
    if (!view.members.every(isUp)) await local.certify();
    if (!view.hasQuorum && local.record.phase === "member") await local.readLog();
    await this.evidence.note(view);
    await this.#spareSlowDisk(view);
    const { id, phase, rejoins } = local.record;
    if (local.isMissingIn(view)) {
      await local.noteRemoval();
      return { kind: "wait", why: "the cluster has removed this member; join again" };
    }
    if (phase === "joining") return this.#join(view);
    if (phase !== "member" || local.isDataLost) return { kind: "none" };
    const program = await local.program().catch(faultOf);
    this.installed = "summary" in program ? undefined : program.version;
    this.programProblem = "summary" in program ? program : undefined;
    const { address } = local;
    const { directory, limits } = local.options;
    // A removal that has not happened by now has failed, and a later one is not this member's own.
    if (this.#conditions.hasLasted("rejoins", rejoins && view.hasQuorum ? id : undefined, limits.changeMs))
      local.save({ rejoins: false });
    this.isLearnerLate = this.#conditions.hasLasted("late", conditionsOf(view).learner, limits.joinWarningMs);
    const diverged = seemDiverged(view.members) ? "diverged" : undefined;
    this.isDiverged = this.#conditions.hasLasted("diverged", diverged, limits.divergedMs);
    if (local.isAddressMissing) return { kind: "none" };
    const isSettled = this.#conditions.hasLasted("version", local.record.version, limits.versionSettleMs);
    const installed = isSettled ? this.installed : undefined;
    const { hasLearnerQuota, isReplaced } = local.process;
    const self = { ...local.record, address, installed, isReplaced, hasLearnerQuota, moves: directory.moves };
    const own = view.members.find((member) => member.id === id);
    if (self.moves.length > 0 && view.hasQuorum && own && !addressStep(view, own, self)) directory.moves = [];
    return this.take(view, (current) => stewardStep(current, self, this.#overdue(current), limits));
  }

  /** Starts or adopts the process, if the member may run. */
  async supervise(): Promise<void> {
    const local = this.#local;
    if (local.record.id === undefined) return;
    if (local.process.pid === undefined && local.process.wasRemoved) await local.noteRemoval();
    else if (local.isDataLost) await local.process.stop();
    else if (local.options.directory.hasData) await local.keepRunning();
  }

  /** Takes the step, if a view under the lock leads to the same one. */
  async take(view: ClusterView, decide: Decide): Promise<Step> {
    const planned = decide(view);
    if (planned.kind === "none" || "why" in planned) return planned;
    const { lockSeconds, careMs } = this.#local.options.limits;
    const isLong = planned.kind === "defragment" || planned.kind === "restart";
    const cluster = await this.#local.cluster();
    try {
      return await cluster.locked(view, lockSeconds + (isLong ? careMs / 1000 : 0), async () => {
        const current = await this.#local.observe();
        const step = decide(current);
        if (describe(step) !== describe(planned))
          return { kind: "wait", why: "the members are changing; try again" };
        await this.#apply(step, current);
        this.#onStep(describe(step));
        return step;
      });
    } catch (cause) {
      if (isFabricError(cause)) throw cause;
      const message = `${describe(planned)}: ${messageOf(cause)}`;
      const fix = "check that all servers reach each other, and try again";
      throw new FabricError("ETCD_CHANGE_REFUSED", message, { fix, cause });
    }
  }

  async #join(view: ClusterView): Promise<Step> {
    const local = this.#local;
    const { address } = local;
    const { directory, limits } = local.options;
    const { id, name } = local.record;
    if (id !== undefined && (local.process.pid !== undefined || directory.hasData)) {
      const own = view.members.find((member) => member.id === id);
      if (!own || own.name === "" || !isUp(own))
        return {
          kind: "wait",
          why: "etcd has not caught up",
          fix: `check the firewalls of the servers, and ${directory.log}`,
        };
      local.save({ phase: "member" });
      return { kind: "none" };
    }
    // An id whose process left no data is not used again: the leader may believe that it has some.
    return this.take(view, (current) => joinStep(current, { name, address }, this.#overdue(current), limits));
  }

  async #apply(step: Step, view: ClusterView): Promise<void> {
    const local = this.#local;
    const { address } = local;
    const { clock, directory, limits } = local.options;
    const cluster = await local.cluster();
    if (["reclaim", "defragment", "restart"].includes(step.kind))
      this.#nextCareMs = clock.monotonicMs() + limits.careMs;
    if (step.kind === "update" || step.kind === "rejoin") await this.#assertAccepted(view);
    switch (step.kind) {
      case "add": {
        await local.process.stop();
        directory.deleteData();
        const { id, members } = await cluster.addLearner(view, address);
        local.save({ id, members, elders: members.flatMap((member) => (member.id === id ? [] : member.id)) });
        return local.keepRunning();
      }
      case "promote":
        return cluster.promote(view, step.member);
      case "rejoin":
      case "remove": {
        const isOwn = step.member.id === local.record.id;
        if (step.kind === "rejoin") await this.#announceRejoin();
        if (isOwn) local.save({ rejoins: step.kind === "rejoin" });
        await cluster.remove(view, step.member);
        return isOwn ? local.noteRemoval() : undefined;
      }
      case "update":
        return cluster.update(view, step.member, step.address);
      case "reclaim":
        return cluster.reclaim(view);
      case "defragment":
        await cluster.handOver(view, step.member);
        return cluster.defragment(step.member);
      case "restart":
        await local.restart();
        await local.answering();
        return;
      case "none":
      case "wait":
      case "refuse":
        throw refused("change the members", `"${step.kind}" is no change; report this as a bug`);
      default:
        return step satisfies never;
    }
  }

  /** `heddle recover addresses` on another server has given this member its new public address. */
  #adoptAddress({ hasQuorum, members }: ClusterView): void {
    const { id, configuredAddress, sighting } = this.#local.record;
    const own = members.find((member) => member.id === id);
    if (hasQuorum && own && [configuredAddress, sighting?.address].includes(own.peerAddress))
      this.#local.takeAddress(own.peerAddress);
  }

  /** The ports of a public member would otherwise close as soon as this one has removed itself. */
  async #announceRejoin(): Promise<void> {
    const { record, beforeRejoin } = this.#local;
    if (!record.whereabouts?.some(({ publicAddress }) => publicAddress)) return;
    if (!beforeRejoin) throw refused("join etcd again", "this server is starting; wait a moment");
    await beforeRejoin();
  }

  /** The port for clients also works through NAT, so it does not show whether this address is of any use to the others. */
  async #assertAccepted({ members }: ClusterView): Promise<void> {
    const local = this.#local;
    const others = members.filter((member) => member.id !== local.record.id && isUp(member));
    const answers = await Promise.all(others.map(({ address }) => local.askPeer(address)));
    // The answers would then be due to the next address.
    if (local.followAddress()) throw refused("move etcd", "the address has changed again; wait a moment");
    if (others.length === 0 || answers.some(Boolean)) return;
    throw refused(
      `announce etcd at ${local.address}`,
      "no other server accepts a connection from that address",
      "check the firewalls and the MTU between the servers, or choose an address without NAT with --advertise; a server behind NAT needs --public-address",
    );
  }

  /** Every write waits for the leader's disk, but only for the faster ones of the others. This needs no lock. */
  async #spareSlowDisk(view: ClusterView): Promise<void> {
    const { record, options } = this.#local;
    const own = view.members.find(({ id, isLeader }) => id === record.id && isLeader);
    const nowMs = options.clock.monotonicMs();
    if (!own || this.evidence.current.disk !== "slow" || nowMs < this.#nextHandOverMs) return;
    // If all disks are slow, the role would keep moving.
    this.#nextHandOverMs = nowMs + options.limits.careMs;
    if (await (await this.#local.cluster()).handOver(view, own))
      this.#onStep("hand the leader's role over, because the disk is slow");
  }

  async #tendFiles(): Promise<void> {
    const { clock, limits } = this.#local.options;
    if (clock.monotonicMs() < this.#nextFilesMs) return;
    this.#nextFilesMs = clock.monotonicMs() + limits.careMs;
    await this.#local.certify();
    this.#local.process.rotateLog();
  }

  #overdue(view: ClusterView): Overdue {
    const { clock, limits } = this.#local.options;
    const { learner, twoVoters } = conditionsOf(view);
    // No lock exists while the database is full, so the leader's server gets the first turn.
    const isLeader = view.members.some((member) => member.isLeader && member.id === this.#local.record.id);
    const full = view.alarms.includes("NOSPACE") ? "full" : undefined;
    const hasTurn = this.#conditions.hasLasted("full", full, limits.careMs) || isLeader || full === undefined;
    const { address, record } = this.#local;
    const own = view.members.find((member) => member.id === record.id && isUp(member));
    const misdirected = own?.address === address ? undefined : own?.address;
    return {
      misdirected: this.#conditions.hasLasted("misdirected", misdirected, limits.misdirectedMs),
      learner: this.#conditions.hasLasted("learner", learner, limits.stalledMs),
      twoVoters: this.#conditions.hasLasted("twoVoters", twoVoters, limits.twoVotersMs),
      care: hasTurn && clock.monotonicMs() >= this.#nextCareMs,
    };
  }
}

function describe(step: Step): string {
  if (step.kind === "update") return `move the etcd member ${labelOf(step.member)} to ${step.address}`;
  if ("member" in step) return `${step.kind} the etcd member ${labelOf(step.member)}`;
  return step.kind === "add" ? "add this server to etcd" : `${step.kind} etcd's space`;
}
