/**
 * The member on this host: its record, its process, and its client of the cluster.
 *
 * Always holds: etcd founds a cluster only in the phase `founding`, and never starts as a removed member or as a member
 * that has lost its data.
 */
import { randomUUID } from "node:crypto";
import { createSecureContext, type SecureContext } from "node:tls";
import type { Ip } from "../../../../base/addr/index.ts";
import { backoffMs, type Clock } from "../../../../base/clock/index.ts";
import { sendSignal } from "../../../../base/process/index.ts";
import { loadEtcdAdmin } from "../../../../store/index.ts";
import { dialOf } from "./addresses.ts";
import { type EtcdAuthority, hasReplaced, isSignedBy, successorAt } from "./certificates.ts";
import { ClusterClient, known } from "./cluster-client.ts";
import { type ClusterView, isUp, labelOf, type MemberView, oldestVersion } from "./cluster-view.ts";
import { EtcdProcess } from "./etcd-process.ts";
import type { MemberLimits } from "./limits.ts";
import type { KnownMember, MemberDirectory, MemberRecord } from "./member-directory.ts";
import { PeerAccess } from "./peer-access.ts";
import { askPeer, type PeerAnswer } from "./peer-port.ts";
import { PeerProxy } from "./peer-proxy.ts";
import { type EtcdProgram, findEtcd } from "./program.ts";
import { versionAdvice } from "./version-advice.ts";

export interface LocalOptions {
  readonly directory: MemberDirectory;
  readonly address: Ip;
  readonly currentAddress: (() => Ip | undefined) | undefined;
  readonly clock: Clock;
  readonly limits: MemberLimits;
  readonly programs: readonly string[] | undefined;
  readonly onExit: () => void;
  readonly onMembers: () => void;
  readonly onPublicAddress: ((address: Ip) => void) | undefined;
}

/** A view is overdue after this multiple of `checkMs`, for example while a pass waits for a silent member. */
const overdueShare = 1.25;

export class LocalMember {
  readonly options: LocalOptions;
  readonly process: EtcdProcess;
  readonly access: PeerAccess = new PeerAccess(this);
  /** Tells the other servers that this one will be no member for a moment. Undefined until the store is open. */
  beforeRejoin: (() => Promise<void>) | undefined;
  /** Returns the time since the store last answered a linearizable read of this server. */
  storeAgeMs = () => Number.POSITIVE_INFINITY;
  /** Defined after a change of the authority, for a store that was opened before it. */
  newIdentity: SecureContext | undefined;
  #record: MemberRecord;
  #address: Ip;
  #proxy: PeerProxy | undefined;
  #client: { readonly ca: string; readonly cluster: ClusterClient } | undefined;
  #view: ClusterView | undefined;
  #observedAtMs = 0;
  /** When an observation last had to list the members. */
  #listedAtMs = 0;
  /** Starts since etcd last answered. */
  #starts = 0;
  #nextStartMs = 0;
  /** Why the last start has failed, and how the run before it has ended. */
  #startFailure: unknown;
  #previousEnd: unknown;

  constructor(options: LocalOptions, record: MemberRecord) {
    this.options = options;
    this.process = new EtcdProcess(options.directory, options.clock, options.limits);
    this.#record = record;
    this.#address = options.address;
  }

  /** The address that the member should have in the cluster. */
  get address(): Ip {
    return this.#record.publicAddress ?? this.#address;
  }

  /** The address on which etcd should listen, or the last one while the host has none. */
  get listenAddress(): Ip {
    return this.#address;
  }

  get isAddressMissing(): boolean {
    return this.options.currentAddress !== undefined && this.options.currentAddress() === undefined;
  }

  /** Takes the host's current address, and returns true if it has changed. A step relies on one address throughout. */
  followAddress(): boolean {
    const address = this.options.currentAddress?.() ?? this.#address;
    if (address === this.#address) return false;
    this.#address = address;
    this.#starts = 0;
    this.#nextStartMs = 0;
    this.options.onMembers();
    return true;
  }

  get record(): MemberRecord {
    return this.#record;
  }

  get lastView(): ClusterView | undefined {
    return this.#view;
  }

  /** The members of the last view, if all of them were up and the next view is not overdue. */
  get calmMembers(): readonly MemberView[] | undefined {
    const { clock, limits } = this.options;
    const { hasQuorum, members = [] } = this.#view ?? {};
    const isOwn = ({ id, address }: MemberView) => id === this.#record.id && address === this.address;
    const isRecent = clock.monotonicMs() - this.#observedAtMs <= limits.checkMs * overdueShare;
    const isWell = hasQuorum && members.every(isUp) && members.some(isOwn);
    return isWell && isRecent && this.storeAgeMs() <= limits.confirmedMs ? members : undefined;
  }

  get isDataLost(): boolean {
    return this.#record.phase === "member" && !this.options.directory.hasData;
  }

  /** The reason why etcd does not run; undefined while it runs, and for a single end that a start has followed. */
  get failure(): unknown {
    if (this.#starts === 0 || (this.#starts === 1 && this.process.pid !== undefined)) return undefined;
    const hasEnded = this.process.pid === undefined;
    return this.#startFailure ?? (hasEnded ? this.process.failure("it has ended") : this.#previousEnd);
  }

  get failedStarts(): number {
    return this.#starts - (this.process.pid === undefined ? 0 : 1);
  }

  save(change: Partial<MemberRecord>): void {
    const record = { ...this.#record, ...change };
    if (JSON.stringify(record) === JSON.stringify(this.#record)) return;
    this.options.directory.write(record);
    this.#record = record;
    this.options.onMembers();
  }

  /** Replaces the public address, if the member has one. The server goes first, because its next start sets `configuredAddress`. */
  takeAddress(address: Ip): void {
    const { publicAddress = address } = this.#record;
    if (publicAddress === address) return;
    this.options.onPublicAddress?.(address);
    this.save({ publicAddress: address, configuredAddress: this.#record.configuredAddress && address });
  }

  /** Renews the certificate if necessary, and returns the client. */
  async certify(): Promise<ClusterClient> {
    const { clock, limits } = this.options;
    const tls = await this.credentials();
    if (this.#client?.ca !== tls.ca) {
      const { EtcdAdmin } = await loadEtcdAdmin();
      this.disconnect();
      // Without a local etcd, an answer at the public address shows that this machine is a copy.
      const listensOn = () => (this.process.pid === undefined ? undefined : this.#address);
      const dial = (address: Ip) => dialOf(this.#record, listensOn)(address);
      this.#client = { ca: tls.ca, cluster: new ClusterClient(new EtcdAdmin(tls), clock, limits, dial) };
    }
    return this.#client.cluster;
  }

  async cluster(): Promise<ClusterClient> {
    return this.#client?.cluster ?? this.certify();
  }

  disconnect(): void {
    this.#client?.cluster.keepOnly([]);
  }

  /** Leaves etcd running. */
  close(): void {
    this.disconnect();
    this.#closeProxy();
    this.access.close();
  }

  /** Returns a new view, and changes nothing. */
  async look(previous?: readonly MemberView[]): Promise<ClusterView> {
    const view = await this.#look(previous);
    const machineOf = ({ name }: MemberView) => this.#record.whereabouts?.find((each) => each.name === name);
    return { ...view, members: view.members.map((member) => ({ ...member, machine: machineOf(member) })) };
  }

  async #look(previous?: readonly MemberView[]): Promise<ClusterView> {
    const { members, id } = this.#record;
    const cluster = await this.cluster();
    const view = await cluster.view(members, this.#address, previous);
    if (view.hasQuorum) return view;
    // A learner lists the members to no client, but its log tells it where the voter has gone.
    const isLearner = view.members.some((each) => each.id === id && each.isLearner);
    const logged = isLearner ? (await this.askPeer(this.#address))?.members : undefined;
    const moved = members.map((member) => {
      const isNamed = ({ name }: { readonly name: string }) => name === member.name;
      const address = this.options.directory.moves.find(isNamed)?.to ?? logged?.find(isNamed)?.peerAddress;
      return { ...member, address: address ?? member.address };
    });
    if (moved.every(({ address }, at) => address === members[at]?.address)) return view;
    const second = await cluster.view(moved, this.#address);
    return second.hasQuorum ? second : view;
  }

  /**
   * Adds what this member's log knows to the record, which stays behind while the server is stopped and etcd runs. Without
   * a quorum, nothing else shows that this member has a vote by now, or that a further one has joined.
   */
  async readLog(): Promise<void> {
    const { id, members } = this.#record;
    const logged = (await this.askPeer(this.#address))?.members ?? [];
    const own = logged.find((member) => member.id === id);
    if (!own) return;
    const added = logged
      .filter(
        ({ id: other, name }) =>
          name !== "" && !members.some((each) => each.id === other || each.name === name),
      )
      .map((member) => known({ ...member, address: member.peerAddress }));
    const current = members.map((each) => (each.id === id ? { ...each, isLearner: own.isLearner } : each));
    this.save({ members: [...current, ...added] });
  }

  async askPeer(address: Ip): Promise<PeerAnswer | undefined> {
    return askPeer(address, await this.credentials(), this.options.limits.probeMs);
  }

  /** Returns the PEM texts with which this server calls members, and renews the certificate if necessary. */
  credentials(): ReturnType<MemberDirectory["certify"]> {
    const { directory, clock } = this.options;
    return directory.certify(this.#record, this.#address, clock.wallMs());
  }

  /** Returns a new view, and records its members. A routine view keeps the list of members while nothing shows a change. */
  async observe(isRoutine = false): Promise<ClusterView> {
    const { clock, limits } = this.options;
    const isListDue = !isRoutine || clock.monotonicMs() - this.#listedAtMs >= limits.relistMs;
    const previous = isListDue ? undefined : this.calmMembers;
    const view = await this.look(previous);
    this.#observedAtMs = clock.monotonicMs();
    if (!previous) this.#listedAtMs = this.#observedAtMs;
    this.#view = { ...view, advice: versionAdvice(view) };
    if (view.members.some((member) => member.id === this.#record.id && member.version !== undefined)) {
      this.#starts = 0;
      this.#nextStartMs = 0;
    }
    if (!view.hasQuorum) return view;
    // A silent member may be the oldest.
    const version = view.members.every(isUp) ? oldestVersion(view.members) : this.#record.version;
    this.save({ members: view.members.map(known), version });
    // gRPC delays its attempts to reconnect, so a new connection sees a member sooner when it returns.
    this.#client?.cluster.keepOnly(view.members.filter(isUp).map(({ address }) => address));
    return view;
  }

  /** @throws ETCD_PROGRAM_UNFIT */
  program(): Promise<EtcdProgram> {
    return findEtcd(this.#record.version, this.options.programs);
  }

  /** Starts etcd unless it runs as it should, the host lacks the address, or the delay after its last start has not passed. */
  async keepRunning(): Promise<void> {
    const { clock, limits, directory } = this.options;
    if (directory.moves.length === 0) this.#closeProxy();
    // A quorum records the moves without a proxy, and may not be able to spare this member for a restart.
    else if (!this.#view?.hasQuorum) this.#proxy ??= await PeerProxy.open(() => this.#routes());
    const isRunning = this.process.address === this.#address;
    if (isRunning && this.process.proxy === this.#proxy?.url) return;
    // An etcd that has waited for its peers has not failed.
    if (isRunning) this.#starts = this.#nextStartMs = 0;
    if (this.isAddressMissing || clock.monotonicMs() < this.#nextStartMs) return;
    this.#previousEnd = this.process.failure("it has ended");
    this.#startFailure = undefined;
    this.#nextStartMs = clock.monotonicMs() + backoffMs(limits.retryMs, limits.restartMaxMs, this.#starts++);
    await this.restart().catch((error: unknown) => {
      this.#startFailure = error;
    });
  }

  /** A running etcd ends only when the next one has a program. @throws ETCD_PROGRAM_UNFIT, ETCD_CANNOT_LISTEN */
  async restart(flags: readonly string[] = []): Promise<void> {
    const program = await this.program();
    // On an address that is gone, etcd would wait for its connections until it is killed anyway.
    const { pid } = this.process;
    if (pid !== undefined && this.process.address !== this.#address) sendSignal(pid, "SIGKILL");
    await this.process.stop();
    await Promise.all([this.certify(), this.access.apply()]);
    const { name, id, members } = this.#record;
    const others = members.filter((member) => member.id !== id);
    const { directory, onExit } = this.options;
    const launch = {
      program,
      name,
      address: this.#address,
      advertised: this.address,
      tls: directory.tlsOf(this.#record),
      others,
      isLearner: members.some((member) => member.id === id && member.isLearner),
      flags,
    };
    await this.process.start({ ...launch, proxy: this.#proxy?.url }, onExit);
  }

  /** Waits until the member takes part in a quorum. @throws ETCD_START */
  async answering(): Promise<ClusterView> {
    const { address } = this;
    const { clock, limits } = this.options;
    const endMs = clock.monotonicMs() + limits.startMs;
    while (this.process.pid !== undefined) {
      this.disconnect();
      const view = await this.observe();
      if (view.hasQuorum && view.members.some((each) => each.address === address && isUp(each))) return view;
      if (clock.monotonicMs() > endMs) throw this.process.failure("it does not answer");
      await clock.sleep(limits.retryMs);
    }
    throw this.process.failure("it has ended");
  }

  /** No client knows the cluster before this has returned, so the data of an interrupted attempt is empty. */
  async found(): Promise<void> {
    await this.process.stop();
    this.options.directory.deleteData();
    await this.restart(["--initial-cluster-state=new", `--initial-cluster-token=${randomUUID()}`]);
    const { members } = await this.answering();
    this.save({ phase: "member", id: members[0]?.id });
  }

  /**
   * Looks whether one of the others has a new authority. This member then takes it too if it has the key, and otherwise
   * ends for good. Returns true in both cases, with etcd stopped.
   */
  async followSuccessor(others: readonly KnownMember[]): Promise<boolean> {
    const { authority, nextAuthority, id } = this.#record;
    const asked = others.filter((member) => member.id !== id);
    const shown = await Promise.all(
      asked.map(({ address }) => successorAt(address, this.#record, this.options.limits.probeMs)),
    );
    if (nextAuthority && shown.some((each) => isSignedBy(each, nextAuthority))) {
      await this.switchTo(nextAuthority);
      return true;
    }
    const successor = asked.find((_, at) => hasReplaced(shown[at], authority));
    if (!successor) return false;
    this.save({ phase: "removed", id: undefined, rejoins: false, successor: labelOf(successor) });
    await this.process.stop();
    return true;
  }

  /** Stops etcd first, because it reads the trusted authority only at its start. */
  async switchTo(authority: EtcdAuthority): Promise<void> {
    await this.process.stop();
    this.save({ authority, nextAuthority: undefined });
    this.#starts = this.#nextStartMs = 0;
    this.newIdentity = createSecureContext(await this.credentials());
  }

  /** True if the view proves that the cluster has removed this member. */
  isMissingIn({ hasQuorum, members }: ClusterView): boolean {
    const { id } = this.#record;
    return id !== undefined && hasQuorum && !members.some((member) => member.id === id);
  }

  /** Records that the cluster has removed this member. Its data stays until the next join. */
  async noteRemoval(): Promise<void> {
    const { phase, rejoins } = this.#record;
    const joinsAgain = phase === "joining" || rejoins === true;
    this.save({ phase: joinsAgain ? "joining" : "removed", id: undefined, rejoins: false });
    await this.process.stop();
  }

  #routes(): ReadonlyMap<Ip, Ip> {
    const { moves } = this.options.directory;
    const recorded = this.#view?.hasQuorum ? this.#view.members : [];
    const pending = moves.filter(
      ({ name, to }) => !recorded.some((each) => each.name === name && each.peerAddress === to),
    );
    const direct = [...this.#record.members.map(({ address }) => address), ...moves.map(({ to }) => to)];
    return new Map([
      ...direct.map((ip) => [ip, ip] as const),
      ...pending.map(({ from, to }) => [from, to] as const),
    ]);
  }

  #closeProxy(): void {
    this.#proxy?.close();
    this.#proxy = undefined;
  }
}
