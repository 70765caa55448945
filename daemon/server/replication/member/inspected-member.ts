/**
 * The member of a directory as a command sees it, whether its server runs, waits for the store, or has ended. It leaves
 * the record and the process to the server, and writes only the request for a new cluster.
 */

import type { Clock } from "../../../../base/clock/index.ts";
import { FabricError } from "../../../../base/errors/index.ts";
import type { Problem } from "../../../../base/problems/index.ts";
import { loadEtcdAdmin } from "../../../../store/index.ts";
import { movedAway } from "./address-problems.ts";
import { dialOf } from "./addresses.ts";
import { ClusterClient, refused } from "./cluster-client.ts";
import { type ClusterView, labelOf } from "./cluster-view.ts";
import { EtcdProcess } from "./etcd-process.ts";
import { assertConfirmed, membersToConfirm } from "./forced-cluster.ts";
import { memberLimits } from "./limits.ts";
import { MemberDirectory, type MemberRecord, textOf } from "./member-directory.ts";
import { clusterProblems, lostMembers, recordProblem } from "./problems.ts";

/** `prepared`: the server does not run, and forces the cluster at its next start. */
export type ForceOutcome = "forced" | "prepared";

/** A server without a quorum ends again and again, and its service manager starts it within this time. */
const restartMs = 3000;

export class InspectedMember {
  readonly view: ClusterView;
  readonly #directory: MemberDirectory;
  readonly #record: MemberRecord;
  readonly #clock: Clock;

  /** Asks all members once. Returns undefined if the directory has no member. @throws ETCD_MEMBER_STATE */
  static async open(
    path: string,
    clock: Clock,
    probeMs: number = memberLimits.probeMs,
  ): Promise<InspectedMember | undefined> {
    const directory = new MemberDirectory(path);
    const record = directory.read();
    const [first] = record?.members ?? [];
    if (!record || !first) return undefined;
    const { EtcdAdmin } = await loadEtcdAdmin();
    const { caFile, certFile } = directory.tls;
    const admin = new EtcdAdmin({ ca: textOf(caFile), cert: textOf(certFile), key: record.key });
    const dial = dialOf(record, () => new EtcdProcess(directory, clock, memberLimits).address);
    const view = await new ClusterClient(admin, clock, { ...memberLimits, probeMs }, dial).view(
      record.members,
      first.address,
    );
    admin.keepOnly([]);
    return new InspectedMember(directory, record, view, clock);
  }

  private constructor(directory: MemberDirectory, record: MemberRecord, view: ClusterView, clock: Clock) {
    this.#directory = directory;
    this.#record = record;
    this.view = view;
    this.#clock = clock;
  }

  /** `none` if the cluster has removed this member, as far as the answers show, or if it has no data. */
  get role(): "voter" | "learner" | "none" {
    const own = this.view.members.find(({ id }) => id === this.#record.id);
    if (!own || !this.#directory.hasData) return "none";
    return own.isLearner ? "learner" : "voter";
  }

  /** The names of the other members whose etcd responds. */
  get answeringOthers(): readonly string[] {
    const lost = lostMembers(this.view, this.#record.id);
    return this.view.members
      .filter((member) => member.id !== this.#record.id && !lost.includes(member))
      .map(labelOf);
  }

  problems(): readonly Problem[] {
    const record = this.#record;
    const final = recordProblem(record, record.phase === "member" && !this.#directory.hasData);
    if (final) return [final];
    const { address } = new EtcdProcess(this.#directory, this.#clock, memberLimits);
    const moved = address && movedAway(this.view, record, address);
    if (moved) return [moved];
    // A command has one view. Only the server can have left evidence of a lasting loss.
    return clusterProblems(this.view, record, {
      down: new Set(this.view.members.map(({ id }) => id)),
      isQuorumLost: true,
      isQuorumOverdue: true,
      isMajorityGone: this.#directory.outageAgeMs(this.#clock.wallMs()) >= memberLimits.outageMs,
      disk: "ok",
    });
  }

  /** Returns the names that `force` needs; none if an interrupted attempt has them. @throws ETCD_CHANGE_REFUSED */
  toConfirm(): readonly string[] {
    return this.#record.isForcing ? [] : this.#lost().map(labelOf);
  }

  /** Asks the server to force a new cluster, and waits for that while it runs. @throws ETCD_CHANGE_REFUSED, ETCD_START */
  async force(gone: readonly string[], isServerRunning: () => boolean): Promise<ForceOutcome> {
    const directory = this.#directory;
    if (!this.#record.isForcing) {
      assertConfirmed(this.#lost(), gone);
      directory.forceRequest = { gone };
    }
    const endMs = this.#clock.monotonicMs() + memberLimits.forceMs;
    let seenAtMs = this.#clock.monotonicMs();
    for (; this.#clock.monotonicMs() < endMs; await this.#clock.sleep(memberLimits.retryMs)) {
      // The server records the force before it deletes the request, so they are read in the opposite order.
      const request = directory.forceRequest;
      if (request?.refusal !== undefined) throw new FabricError("ETCD_CHANGE_REFUSED", request.refusal);
      if (!request && !directory.read()?.isForcing) return "forced";
      if (isServerRunning()) seenAtMs = this.#clock.monotonicMs();
      else if (this.#clock.monotonicMs() - seenAtMs > restartMs) return "prepared";
    }
    throw refused(
      "recover the quorum",
      `the server has not finished, and keeps trying; see its log and ${directory.log}`,
    );
  }

  #lost() {
    return membersToConfirm(this.view, this.#record, this.#directory.hasData);
  }
}
