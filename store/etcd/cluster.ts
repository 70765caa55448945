/**
 * The members as one: a call goes to one member after another (member-ring.ts), until its time limit.
 *
 * Always holds:
 * - A call that is not `repeatable` is sent again only after etcd itself refused it. When its outcome is unknown, it
 *   ends with STORE_AMBIGUOUS.
 * - After each connection, a member is used only once it reported the same cluster id as before and answered a
 *   linearizable read.
 * - Replies of a cluster that was rolled back are not accepted as current.
 * - Every call has a time limit.
 *
 * Members are only asked for the store's record: some versions of etcd (3.5.28 to 3.5.31, 3.6.0 to 3.6.11) reserve
 * `Maintenance/Status` for the root user.
 */

import type { SecureContext } from "node:tls";
import { create } from "@bufbuild/protobuf";
import { Backoff, backoffMs, type Clock, type RoundTrip } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { formatDuration } from "../../base/text/index.ts";
import { rolledBack } from "../core/rollback.ts";
import { storeClosed } from "../core/state-store.ts";
import { ambiguous, type CallFailure, classify, OversizedReply, unavailable } from "./call-failure.ts";
import { type Call, calls, type Metadata } from "./calls.ts";
import type { EtcdLimits } from "./limits.ts";
import { Member } from "./member.ts";
import { MemberRing } from "./member-ring.ts";
import { advance, isBehind, linearizableHeader, noProgress, type Progress } from "./progress.ts";
import {
  AuthenticateRequestSchema,
  type KeyValue,
  MemberListRequestSchema,
  type MemberListResponse,
  RangeRequestSchema,
  type ResponseHeader,
} from "./proto/gen/etcd_pb.ts";
import { ReadTimer } from "./read-timer.ts";
import { SentWrites } from "./sent-writes.ts";

/** Receives the store's record whenever a member is admitted, and is notified of a cluster that went back in time. */
export interface HistoryWatch {
  /** Rejects when the record is not that of the open store. `members` asks the same member for etcd's list. */
  record(
    record: KeyValue | undefined,
    header: ResponseHeader,
    members: () => Promise<MemberListResponse>,
  ): Promise<void>;
  rolledBack(evidence: string): void;
}

export interface ClusterOptions {
  /** Key of the store's record. A user who cannot read it cannot use the store. */
  readonly storeKey: Uint8Array;
  /** `HOST:PORT`, in order of preference. */
  readonly addresses: readonly string[];
  /**
   * Calls the listener with the addresses that replace `addresses`, and returns a function that unsubscribes. With this
   * option the first address is the member on this machine, to which calls return after a failure.
   */
  readonly followAddresses?: (listener: (addresses: readonly string[]) => void) => () => void;
  /** Absent: plain text. */
  readonly secureContext?: (() => SecureContext) | undefined;
  readonly user?: { readonly name: string; readonly password: string };
  readonly clock: Clock;
  readonly limits: EtcdLimits;
  /** Gets the times of linearizable reads. */
  readonly roundTrip?: RoundTrip;
  readonly pendingMax: number;
}

export interface CallOptions {
  /** Used in messages, for example "range \"a\"". */
  readonly action: string;
  /** True when the call can safely be sent twice. */
  readonly repeatable: boolean;
  /** True for a read whose reply may take long to arrive. */
  readonly isLong?: boolean;
}

export interface AttemptTime {
  /** Until the end of the call. */
  readonly leftMs: number;
  /** For an attempt that can be repeated. */
  readonly attemptMs: number;
}

export class Cluster {
  readonly #options: ClusterOptions;
  readonly #unfollow: (() => void) | undefined;
  readonly #unlisted = new Map<string, Member>();
  readonly #ring: MemberRing;
  readonly #timer: ReadTimer;
  readonly #writes: SentWrites;
  #clusterId: bigint | undefined;
  #progress: Progress = noProgress;
  #history: HistoryWatch | undefined;
  #isAbandoned = false;
  #token: Promise<string> | undefined;
  #pending = 0;
  #idle: (() => void) | undefined;
  #closed = false;

  constructor(options: ClusterOptions) {
    this.#options = options;
    const { clock, limits, secureContext, followAddresses } = options;
    this.#timer = new ReadTimer(clock, options.roundTrip);
    this.#writes = new SentWrites(clock, limits);
    this.#ring = new MemberRing({
      clock,
      limits,
      connect: (address) => new Member(address, secureContext, limits),
      roundTrip: options.roundTrip,
      checkFirst: followAddresses && ((member) => this.admit(member, limits.connectTimeoutMs)),
    });
    this.#ring.use(options.addresses);
    this.#unfollow = followAddresses?.((addresses) => this.#ring.use(addresses));
  }

  get home(): Member | undefined {
    return this.#ring.home;
  }

  get members(): readonly Member[] {
    return this.#ring.members;
  }

  get clusterId(): string {
    return (this.#clusterId ?? 0n).toString(16);
  }

  /** Waits until one member is connected or all have failed. A name look-up may take longer than a call. */
  async connected(): Promise<void> {
    const { slowTimeoutMs } = this.#options.limits;
    await Promise.any(this.members.map((member) => member.ready(slowTimeoutMs))).catch(() => undefined);
  }

  /** Returns a connection to a member that is not configured, for probes only. It lasts until `keepUnlisted` omits it. */
  unlisted(address: string): Member {
    const { secureContext, limits } = this.#options;
    const member = this.#unlisted.get(address) ?? new Member(address, secureContext, limits);
    if (this.#closed) member.close();
    else this.#unlisted.set(address, member);
    return member;
  }

  keepUnlisted(addresses: readonly string[]): void {
    for (const [address, member] of this.#unlisted) {
      if (addresses.includes(address)) continue;
      member.close();
      this.#unlisted.delete(address);
    }
  }

  /** Starts reporting; before that the caller checks the record itself. */
  watchHistory(watch: HistoryWatch): void {
    this.#history = watch;
  }

  /** A watch delivered the events of this revision. */
  reached(revision: number): void {
    if (revision > this.#progress.revision) this.#progress = { ...this.#progress, revision };
  }

  /** The cluster was rolled back: all later replies are rejected. */
  abandon(): void {
    this.#isAbandoned = true;
  }

  /** @throws STORE_UNAVAILABLE, STORE_AMBIGUOUS, STORE_DENIED, STORE_LIMIT, STORE_LEASE_NOT_FOUND, STORE_CORRUPT */
  async call<Input, Output>(
    call: Call<Input, Output>,
    message: Input,
    { action, repeatable, isLong = false }: CallOptions,
  ): Promise<Output> {
    const { limits, pendingMax } = this.#options;
    if (this.#pending >= pendingMax) {
      throw new FabricError(
        "STORE_UNAVAILABLE",
        `${action}: ${this.#pending} calls to the store are pending; try again later`,
        { details: { limit: "pendingTxnsMax", max: pendingMax } },
      );
    }
    this.#pending++;
    try {
      return await this.onSomeMember(action, limits.requestTimeoutMs, async (member, time) => {
        const attempt = (timeoutMs: number) =>
          this.#attempt(member, call, message, { action, repeatable }, timeoutMs);
        const answer = await attempt(
          repeatable ? time.attemptMs : Math.min(time.leftMs, limits.writeTimeoutMs),
        );
        const isSlow = answer === undefined && isLong && (await this.#responds(member));
        return isSlow ? attempt(limits.slowTimeoutMs) : answer;
      });
    } finally {
      this.#pending--;
      if (this.#pending === 0) this.#idle?.();
    }
  }

  /**
   * Tries connected and admitted members until `use` returns a result. `use` returns undefined when a member failed
   * without side effects.
   */
  async onSomeMember<Result>(
    action: string,
    timeoutMs: number,
    use: (member: Member, time: AttemptTime) => Promise<Result | undefined>,
  ): Promise<Result> {
    const { clock, limits } = this.#options;
    const endMs = clock.monotonicMs() + timeoutMs;
    const backoff = new Backoff(limits.retryMinMs, limits.retryMaxMs);
    let last: unknown;
    for (let round = 0; ; round++) {
      for (const member of this.#ring.attempts()) {
        if (this.#closed) throw storeClosed(action);
        const leftMs = endMs - clock.monotonicMs();
        if (leftMs <= 0) {
          const why = last instanceof Error ? ` (${last.message})` : "";
          throw unavailable(action, `no member responded within ${formatDuration(timeoutMs)}${why}`, last);
        }
        try {
          await this.admit(member, backoffMs(limits.connectTimeoutMs, leftMs, round));
        } catch (error) {
          if (error instanceof FabricError && error.code !== "STORE_UNAVAILABLE") throw error;
          last = error;
          this.failed(member);
          continue;
        }
        const remainingMs = Math.max(1, endMs - clock.monotonicMs());
        const attemptMs = backoffMs(limits.attemptTimeoutMs, remainingMs, round);
        const result = await use(member, { leftMs: remainingMs, attemptMs });
        if (result !== undefined) {
          this.#ring.worked(member);
          return result;
        }
        this.failed(member);
      }
      await clock.sleep(backoff.nextMs());
    }
  }

  inOrder(): readonly Member[] {
    return this.#ring.inOrder();
  }

  failed(member: Member): void {
    this.#ring.failed(member);
  }

  /**
   * Checks that the member is connected, belongs to this cluster, has a leader and holds this store. @throws
   * STORE_CORRUPT, STORE_DENIED
   */
  async admit(member: Member, timeoutMs: number): Promise<void> {
    if (member.admitted) return;
    await member.ready(timeoutMs);
    const action = `reach etcd at ${member.address}`;
    const request = create(RangeRequestSchema, { key: this.#options.storeKey });
    const options = { action, repeatable: true };
    const answer = await this.#attempt(member, calls.range, request, options, timeoutMs);
    if (!answer?.header) throw unavailable(action, "the member has no leader or did not respond");
    const { clusterId } = answer.header;
    this.#clusterId ??= clusterId;
    if (clusterId !== this.#clusterId) {
      throw new FabricError(
        "STORE_CORRUPT",
        `${action}: the member belongs to cluster ${clusterId.toString(16)}, not ${this.clusterId}`,
        { fix: "use members of one cluster", details: { member: member.address } },
      );
    }
    await this.#history?.record(answer.kvs[0], answer.header, async () => {
      const list = await this.#attempt(
        member,
        calls.memberList,
        create(MemberListRequestSchema),
        options,
        timeoutMs,
      );
      if (!list) throw unavailable(action, "the member did not list the members of its cluster");
      return list;
    });
    member.admitted = true;
  }

  /** Metadata of every call: the token, and the requirement that the member has a leader. */
  async metadata(member: Member, timeoutMs: number): Promise<Metadata> {
    const metadata = { hasleader: "true" };
    return this.#options.user
      ? { ...metadata, token: await this.#authenticated(member, timeoutMs) }
      : metadata;
  }

  /** Discards an invalid token. */
  forgetToken(): void {
    this.#token = undefined;
  }

  /** Waits for the calls in progress. */
  async close(): Promise<void> {
    if (this.#pending > 0) await new Promise<void>((resolve) => (this.#idle = resolve));
    this.#closed = true;
    this.#unfollow?.();
    for (const member of this.members) member.close();
    this.keepUnlisted([]);
  }

  /** Distinguishes a slow path from a broken one by the small read of an admission. */
  #responds(member: Member): Promise<boolean> {
    member.admitted = false;
    return this.admit(member, this.#options.limits.connectTimeoutMs).then(
      () => true,
      () => false,
    );
  }

  async #attempt<Input, Output>(
    member: Member,
    call: Call<Input, Output>,
    message: Input,
    { action, repeatable }: CallOptions,
    timeoutMs: number,
  ): Promise<Output | undefined> {
    for (let tokens = 0; ; tokens++) {
      try {
        const metadata = await this.metadata(member, timeoutMs);
        const before = this.#progress;
        const ask = () => this.#timer.around(message, () => member.unary(call, message, metadata, timeoutMs));
        const headerOf = (reply: Output) => linearizableHeader(message as object, reply as object);
        let answer = await (repeatable ? ask() : this.#writes.waitFor(ask()));
        // A member that was paused can give one outdated answer (etcd#20418). A restored etcd stays behind.
        if (repeatable && isBehind(headerOf(answer), before)) answer = await ask();
        this.#checkProgress(headerOf(answer), before, action, !repeatable);
        return answer;
      } catch (error) {
        if (error instanceof FabricError) throw error;
        if (error instanceof OversizedReply && repeatable) throw error.refusal(action);
        const failure = error as CallFailure;
        const verdict = classify(failure, action);
        switch (verdict.kind) {
          case "refused":
            throw verdict.error;
          case "elsewhere":
            return undefined;
          case "token":
            if (!this.#options.user || tokens > 0) throw denied(action, failure);
            this.forgetToken();
            break;
          case "unknown":
            this.failed(member);
            if (!repeatable) throw ambiguous(action, member.address, failure);
            return undefined;
          default:
            return verdict satisfies never;
        }
      }
    }
  }

  #checkProgress(
    header: ResponseHeader | undefined,
    before: Progress,
    action: string,
    isWrite: boolean,
  ): void {
    if (!header) return;
    if (isBehind(header, before))
      this.#history?.rolledBack(
        `${action} got revision ${header.revision} in term ${header.raftTerm}, after revision ${before.revision} in term ${before.term}`,
      );
    if (this.#isAbandoned) throw rolledBack(action, isWrite);
    if (Number(header.raftTerm) > this.#progress.term) this.#writes.noteElection();
    this.#progress = advance(this.#progress, header);
  }

  #authenticated(member: Member, timeoutMs: number): Promise<string> {
    const { user, limits } = this.#options;
    if (this.#token) return this.#token;
    const { name = "", password = "" } = user ?? {};
    const token = member
      .unary(
        calls.authenticate,
        create(AuthenticateRequestSchema, { name, password }),
        {},
        Math.max(timeoutMs, limits.attemptTimeoutMs),
      )
      .then((answer) => answer.token)
      .catch((error: CallFailure) => {
        this.#token = undefined;
        const verdict = classify(error, `log in to etcd as "${name}"`);
        throw verdict.kind === "refused"
          ? verdict.error
          : unavailable(`log in to etcd as "${name}"`, error.details, error);
      });
    this.#token = token;
    return token;
  }
}

function denied(action: string, cause: CallFailure): FabricError {
  return new FabricError("STORE_DENIED", `${action}: ${cause.details}`, {
    fix: "check --store-user and --store-secret",
    cause,
  });
}
