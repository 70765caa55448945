/**
 * The etcd member of one server, from its first start to its removal. Every operation can be repeated after a kill.
 * The passes of the steward and the operations that change something run one at a time.
 */

import type { Ip } from "../../../../base/addr/index.ts";
import { lengthened, Runner } from "../../../../base/clock/index.ts";
import { faultOf } from "../../../../base/errors/index.ts";
import { Listeners } from "../../../../base/listeners/index.ts";
import type { Problem } from "../../../../base/problems/index.ts";
import { KeyedQueue } from "../../../../base/queue/index.ts";
import type { EngineAccess } from "../../../../store/index.ts";
import { runsElsewhere } from "./address-problems.ts";
import { clientUrl } from "./addresses.ts";
import { createEtcdAuthority, createKey, type EtcdAuthority } from "./certificates.ts";
import { known, refused } from "./cluster-client.ts";
import { type ClusterView, type MemberView, oldestVersion, votersDown, votersOf } from "./cluster-view.ts";
import { joinStep, removalStep, type Step } from "./decisions.ts";
import { forceIfRequested } from "./forced-cluster.ts";
import { memberLimits, memberRoundTrips } from "./limits.ts";
import { LocalMember } from "./local-member.ts";
import { type Invitation, isInvitation, MemberDirectory, type MemberRecord } from "./member-directory.ts";
import { checkEtcdHost, purgeEtcd, stopEtcd } from "./member-host.ts";
import type { MemberOptions } from "./member-options.ts";
import { type Blocked, failedStartsMax, memberProblems } from "./member-problems.ts";
import type { PeerAccess } from "./peer-access.ts";
import { Relocation } from "./relocation.ts";
import { publicKeyOf } from "./relocation-messages.ts";
import { answerMember } from "./relocation-witness.ts";
import { Steward } from "./steward.ts";
import { isTranslated, type Whereabouts } from "./whereabouts.ts";

export class EtcdMember {
  readonly #local: LocalMember;
  readonly #steward: Steward;
  readonly #relocation: Relocation;
  readonly #runner: Runner;
  readonly #queue = new KeyedQueue();
  readonly #listeners = new Listeners<[spec: string]>();
  readonly #forced = new Listeners<[]>();
  readonly #fixedBy: string | undefined;
  /** What the other servers need to tell this one of a new address. */
  readonly contact: Pick<Whereabouts, "controlPort" | "publicKey">;
  #spec: string;
  #roundTripMs = () => 0;
  #blocked: Blocked | undefined;

  private constructor(options: MemberOptions, record: MemberRecord) {
    const { address, currentAddress, clock, programs, onPublicAddress, onStep = () => {} } = options;
    const plain = { ...memberLimits, ...options.limits };
    const limits = lengthened(plain, memberRoundTrips, () => this.#roundTripMs());
    const directory = new MemberDirectory(options.directory);
    const onExit = () => this.#runner.requestIn(0);
    const onMembers = () => {
      options.onOthers?.(this.#others().filter((other) => !isTranslated(other, this.record.whereabouts)));
      this.#announce();
    };
    this.#fixedBy = options.fixedBy;
    const given = { directory, address, currentAddress, clock, limits, programs, onPublicAddress };
    this.#local = new LocalMember({ ...given, onExit, onMembers }, record);
    this.#steward = new Steward(this.#local, onStep);
    this.#relocation = new Relocation(this.#local, { alone: (work) => this.#alone(work), onStep });
    this.contact = { controlPort: options.controlPort, publicKey: publicKeyOf(record.key) };
    this.#spec = this.store.spec;
    this.#local.save({ configuredAddress: options.configuredAddress });
    onMembers();
    const pass = () => this.#alone(() => this.#pass());
    this.#runner = new Runner({ action: "look after etcd", clock, intervalMs: limits.checkMs, pass });
  }

  /**
   * Starts a new cluster, and returns when it takes writes. If the directory has a member, this is `open`.
   * @throws ETCD_PROGRAM_UNFIT, ETCD_CANNOT_LISTEN, ETCD_START, ETCD_MEMBER_STATE
   */
  static async found(
    options: MemberOptions,
    start: Pick<Invitation, "publicAddress" | "whereabouts"> = {},
  ): Promise<EtcdMember> {
    const directory = new MemberDirectory(options.directory);
    const record = directory.read();
    if (record?.phase === "founding") directory.write({ ...record, publicAddress: undefined, ...start });
    if (!record) {
      await checkEtcdHost(options);
      const { name } = options;
      const authority = await createEtcdAuthority();
      directory.write({
        phase: "founding",
        name,
        key: createKey(),
        authority,
        members: [],
        elders: [],
        ...start,
      });
    }
    return EtcdMember.open(options);
  }

  /**
   * Joins as a learner, and returns when etcd has the cluster's data. It replaces a member that was removed or has lost
   * its data. A join that fails leaves neither a learner nor files, if the cluster can still be reached.
   * @throws ETCD_CHANGE_REFUSED, and the errors of `found`
   */
  static async join(options: MemberOptions, invitation: Invitation): Promise<EtcdMember> {
    const directory = new MemberDirectory(options.directory);
    if (!isInvitation(invitation) || invitation.members.length === 0)
      throw refused("join etcd", "the invitation is damaged; install the same release on both servers");
    const { authority, members, version, whereabouts, publicAddress } = invitation;
    let record = directory.read();
    const isSameCluster = record?.authority.certificate === authority.certificate;
    if (record?.phase === "member" && directory.hasData) {
      if (isSameCluster) return EtcdMember.open(options);
      throw directory.unfit(
        "join etcd",
        "it has a member of another cluster",
        "delete it with `heddle down --purge --delete-etcd-data`",
      );
    }
    if (record?.phase === "joining" && isSameCluster)
      record = { ...record, members, whereabouts, publicAddress };
    else {
      await stopEtcd(options.directory, options.clock);
      await checkEtcdHost(options, version);
      record = {
        phase: "joining",
        name: options.name,
        key: createKey(),
        authority,
        members,
        version,
        whereabouts,
        publicAddress,
        elders: [],
      };
    }
    directory.write(record);
    const member = new EtcdMember(options, record);
    await member.#alone(() => member.#join());
    member.#runner.request();
    return member;
  }

  /**
   * Adopts or starts the member of the directory, and continues what a kill has interrupted. It does not wait for a
   * quorum, and a member that cannot run is reported by `problems`. @throws ETCD_MEMBER_STATE, DAEMON_MACHINE_COPIED
   */
  static async open(options: MemberOptions): Promise<EtcdMember> {
    const directory = new MemberDirectory(options.directory);
    const record = directory.read();
    if (!record) throw directory.unfit("open etcd", "there is no member");
    const member = new EtcdMember(options, record);
    const local = member.#local;
    try {
      await local.certify();
      await member.#alone(() => (record.phase === "founding" ? local.found() : member.#resume()));
    } catch (error) {
      await (record.phase === "founding" ? member.stop() : member.close());
      throw error;
    }
    member.#runner.request();
    return member;
  }

  /** The arguments of `openStore`. It includes learners, which the store passes over until they are promoted. */
  get store(): { readonly spec: string; readonly access: EngineAccess } {
    const { options, listenAddress: address } = this.#local;
    const urls = [...new Set([address, ...this.#others()])].map(clientUrl);
    return { spec: `etcd:${urls.join()}`, access: options.directory.tls };
  }

  get newIdentity(): LocalMember["newIdentity"] {
    return this.#local.newIdentity;
  }

  /** Calls the listener when `store.spec` has changed. Returns a function that unsubscribes. */
  onEndpoints(listener: (spec: string) => void): () => void {
    return this.#listeners.add(listener);
  }

  /** Calls the listener when this member has become a new cluster. The store must then be opened again. */
  onForced(listener: () => void): () => void {
    return this.#forced.add(listener);
  }

  /** Asks all members now. */
  async members(): Promise<ClusterView> {
    const { isForcing } = this.#local.record;
    const view = await this.#local.look();
    return isForcing || this.#local.record.isForcing ? { ...view, hasQuorum: false } : view;
  }

  /** The view of the last pass; undefined before the first one, and for a member that was removed. */
  get lastView(): ClusterView | undefined {
    return this.isRemoved ? undefined : this.#local.lastView;
  }

  /** The members while all is well, so that others need not ask them. Undefined before `trustStore`. */
  get calmMembers(): readonly MemberView[] | undefined {
    return this.#local.calmMembers;
  }

  /** Lets the store's linearizable answers prove the quorum. The functions return their age and their duration. */
  trustStore(ageMs: () => number, roundTripMs = () => 0): void {
    this.#roundTripMs = roundTripMs;
    this.#local.storeAgeMs = ageMs;
  }

  get record(): MemberRecord {
    return this.#local.record;
  }

  get access(): PeerAccess {
    return this.#local.access;
  }

  get whereabouts(): Whereabouts {
    const { name, configuredAddress, publicAddress } = this.record;
    return {
      name,
      privateAddress: this.#local.listenAddress,
      publicAddress: configuredAddress ?? publicAddress,
    };
  }

  set beforeRejoin(announce: () => Promise<void>) {
    this.#local.beforeRejoin = announce;
  }

  /** Returns the name of the member that accepts this one as a peer at the address. */
  async nameAt(address: Ip): Promise<string | undefined> {
    return (await this.#local.askPeer(address))?.name;
  }

  /** Answers a server that does not reach this member. Returns undefined for any other caller. */
  answer(json: string, source: Ip): Promise<string | undefined> {
    return answerMember(this.#local, json, source);
  }

  /** True while the other servers run, and this member cannot move to its new address. A copy has no claim to the node. */
  get isShutOut(): boolean {
    const { phase, sighting } = this.record;
    return phase === "member" && sighting?.fault !== undefined && sighting.original === undefined;
  }

  /** Records the decision. The passes then tell the cluster and restart etcd, also after a kill. */
  async moveTo(publicAddress: Ip): Promise<void> {
    await this.#alone(async () => this.#local.save({ publicAddress }));
    this.#runner.request();
  }

  get isRemoved(): boolean {
    return this.#local.record.phase === "removed";
  }

  /** Returns the problems, by default those of the last pass. The most urgent one comes first. */
  problems(lastView = this.lastView, running: readonly string[] = []): readonly Problem[] {
    return memberProblems(this.#local, this.#steward, lastView, this.#fixedBy, this.#blocked, running);
  }

  /** Checks that the server can join, and changes nothing: the new server adds itself. @throws ETCD_CHANGE_REFUSED */
  async admit(name: string, address: Ip): Promise<Invitation> {
    const view = await this.members();
    const step = joinStep(view, { name, address }, { learner: false }, this.#local.options.limits);
    const isDegraded = !view.hasQuorum || votersDown(view.members) !== "";
    if (step.kind === "refuse" || (step.kind === "wait" && isDegraded))
      throw refused(`admit ${name}`, step.why, step.fix);
    const { authority } = this.#local.record;
    return { authority, members: view.members.map(known), version: oldestVersion(view.members) };
  }

  /**
   * Removes the member with this name or address, even if its etcd still runs. Returns false if there is none.
   * @throws ETCD_CHANGE_REFUSED
   */
  forget(name: string): Promise<boolean> {
    const isTarget = (member: MemberView) => member.name === name || member.address === name;
    return this.#alone(() => this.#remove(`forget ${name}`, isTarget));
  }

  /** Removes this member and ends its etcd. The only voter hands over to the learner. @throws ETCD_CHANGE_REFUSED */
  async leave(): Promise<void> {
    const local = this.#local;
    await this.#alone(async () => {
      const { id, phase } = local.record;
      if (phase !== "removed") await this.#remove("leave etcd", (member) => member.id === id);
      local.save({ phase: "removed", id: undefined, rejoins: false });
    });
    await this.stop();
  }

  /**
   * Switches to a new authority once `distribute` has resolved, and returns when a quorum has followed. The lock keeps
   * the members and their next authority as they are until then. @throws ETCD_CHANGE_REFUSED, ETCD_PROGRAM_UNFIT, ETCD_START
   */
  replaceAuthority(
    view: ClusterView,
    distribute: (current: ClusterView, next: EtcdAuthority) => Promise<void>,
  ): Promise<void> {
    const local = this.#local;
    const { lockSeconds, changeMs } = local.options.limits;
    return this.#alone(async () => {
      await local.program();
      // A former member may have switched to the next authority of an earlier attempt.
      const next = await createEtcdAuthority(local.record.nextAuthority ?? local.record.authority);
      await (await local.cluster()).locked(view, lockSeconds + changeMs / 1000, async () => {
        await distribute(await local.observe(), next);
        await local.switchTo(next);
      });
      await local.restart();
      const after = await local.answering();
      // The only voter was stopped when the lock should have ended.
      if (votersOf(view.members).length === 1) await (await local.cluster()).unlock(after);
    });
  }

  /** Stores the authority to which this member switches when another one has. @throws ETCD_PROGRAM_UNFIT */
  async expectAuthority(nextAuthority: EtcdAuthority): Promise<void> {
    await this.#local.program();
    if (nextAuthority.key !== this.record.authority.key) this.#local.save({ nextAuthority });
  }

  /** Spares the cluster an election when this machine is about to go down. Never rejects. */
  async handOver(): Promise<void> {
    const view = await this.members();
    const own = view.members.find(({ id }) => id === this.#local.record.id);
    if (own) await (await this.#local.cluster()).handOver(view, own).catch(() => undefined);
  }

  /** Ends the care, and leaves etcd running for the next `open`. */
  async close(): Promise<void> {
    this.#relocation.close();
    await this.#runner.close();
    await this.#queue.idle();
    this.#local.close();
  }

  /** Ends the care and etcd. The member stays in the cluster. */
  async stop(): Promise<void> {
    await this.close();
    await this.#local.process.stop();
  }

  #alone<T>(work: () => Promise<T>): Promise<T> {
    return this.#queue.run("member", work);
  }

  #others(): readonly Ip[] {
    const { members, id } = this.#local.record;
    return members.flatMap((member) => (member.id === id ? [] : member.address)).toSorted();
  }

  #announce(): void {
    const { spec } = this.store;
    if (spec === this.#spec) return;
    this.#spec = spec;
    this.#listeners.notify(spec);
  }

  /**
   * Precedes the open of the store, which must not use a cluster that was replaced, is about to be forced, or has removed
   * this member.
   */
  async #resume(): Promise<void> {
    const local = this.#local;
    await local.access.apply();
    // The passes repeat a failed attempt, and report it.
    await this.#force().catch(waitAfter);
    const { phase, members, isForcing } = local.record;
    if (isForcing) return;
    if (phase === "member") {
      const wasRunning = local.process.pid !== undefined;
      const [hasSuccessor, view] = await Promise.all([local.followSuccessor(members), local.look()]);
      // gRPC would delay its next attempt to reach the member that starts now.
      local.disconnect();
      if (hasSuccessor) return this.#steward.supervise();
      if (local.isMissingIn(view)) return local.noteRemoval();
      const copy = wasRunning ? undefined : runsElsewhere(view, local.record, local.process);
      if (copy) throw copy;
    }
    await this.#steward.supervise();
  }

  #force(): Promise<void> {
    const removeOthers = () => this.#remove("recover the quorum", ({ id }) => id !== this.#local.record.id);
    return forceIfRequested(this.#local, removeOthers, () => this.#forced.notify());
  }

  async #pass(): Promise<void> {
    if (this.#runner.isClosed) return;
    const { clock, limits } = this.#local.options;
    const step = await this.#force()
      .then(() => this.#steward.pass())
      .catch(waitAfter);
    this.#relocation.follow();
    const nowMs = clock.monotonicMs();
    const sinceMs = this.#blocked?.sinceMs ?? nowMs;
    this.#blocked = "why" in step ? { why: { summary: step.why, fix: step.fix }, sinceMs } : undefined;
    if (step.kind !== "none" && nowMs - sinceMs < limits.changeMs) this.#runner.requestIn(limits.retryMs);
  }

  async #join(): Promise<void> {
    const local = this.#local;
    const { clock, limits, directory } = local.options;
    const startMs = clock.monotonicMs();
    let quorumAtMs = startMs;
    for (;;) {
      const step = await this.#steward.pass().catch(waitAfter);
      if (local.record.phase === "member") return;
      const nowMs = clock.monotonicMs();
      if (local.lastView?.hasQuorum) quorumAtMs = nowMs;
      const isLate = nowMs - startMs > limits.joinMs || nowMs - quorumAtMs > limits.changeMs;
      const hasFailed = local.failedStarts >= failedStartsMax;
      if (step.kind === "refuse" || isLate || hasFailed) {
        const { why, fix } = "why" in step ? step : { why: "the time is over", fix: "try again" };
        const error = hasFailed ? local.failure : refused("join etcd", why, fix);
        this.#runner.stop();
        const isOwn = (member: MemberView) => member.isLearner && member.peerAddress === local.address;
        // Otherwise the other servers remove the learner when it has stalled.
        if (local.lastView?.hasQuorum) await this.#remove("join etcd", isOwn).catch(() => false);
        local.close();
        // A voter whose server has not noticed its promotion must keep its data.
        const isVoter = local.record.members.some(
          ({ id, isLearner }) => id === local.record.id && !isLearner,
        );
        if (!isVoter) await purgeEtcd(directory.path, clock);
        throw error;
      }
      await clock.sleep(limits.retryMs);
    }
  }

  /** Returns true if there was such a member. */
  async #remove(action: string, isTarget: (member: MemberView) => boolean): Promise<boolean> {
    const local = this.#local;
    const { clock, limits } = local.options;
    const endMs = clock.monotonicMs() + limits.changeMs;
    const wasMember = !this.isRemoved;
    for (let wasListed = false; ; await clock.sleep(limits.retryMs)) {
      const view = await local.observe();
      wasListed ||= view.members.some(isTarget);
      const step = await this.#steward
        .take(view, (current) => removalStep(current, isTarget))
        .catch(waitAfter);
      // A member that has removed itself needs no confirmation by the others, which it may not reach.
      if (step.kind === "none" || (wasMember && this.isRemoved)) return wasListed;
      if ("why" in step && (step.kind === "refuse" || clock.monotonicMs() > endMs))
        throw refused(action, step.why, step.fix);
    }
  }
}

/** etcd refuses many changes for 5 s after the previous one, so a failed step is repeated. */
function waitAfter(error: unknown): Step {
  const { summary: why, fix } = faultOf(error);
  return { kind: "wait", why, fix };
}
