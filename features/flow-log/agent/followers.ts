/**
 * The clients that follow this node's flows. Each has a table of its own, which a request exchanges for an empty one. The
 * kernel reports new connections only while a follower wants allowed flows.
 */
import type { Clock, Timer } from "../../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import { Shares } from "../../../base/queue/index.ts";
import type { TrackedConnection, Traffic } from "../../../kernel/index.ts";
import { flowLogLimits } from "../collector/limits.ts";
import { type FlowRecord, FlowTable, type Sieve } from "./flow-table.ts";

/** The flows of one answer, and why some are missing. */
export class FlowBatch {
  readonly table: FlowTable;
  readonly gaps = new Set<string>();

  constructor(sieve: Sieve) {
    this.table = new FlowTable(sieve);
  }
}

export interface Interest {
  readonly wantsAllowed: boolean;
  readonly wantsAudits: boolean;
  readonly sieve: Sieve;
  readonly tenant?: string | undefined;
}

export interface Follower extends Interest {
  round: number;
  /** Kept, because the client repeats a request whose response was lost. */
  answered: FlowBatch;
  pending: FlowBatch;
  /** Ids of the connections so far, while the first round may list a connection that is also reported as new. */
  seen: Set<number> | undefined;
  expiry?: Timer;
}

export interface FollowersOptions {
  readonly clock: Clock;
  readonly traffic: Pick<Traffic, "followConnections">;
  /** Undefined for a connection that this node does not report. */
  readonly recordOf: (connection: TrackedConnection) => FlowRecord | undefined;
}

export class Followers {
  readonly #options: FollowersOptions;
  readonly #byId = new Map<string, Follower>();
  readonly #places = new Shares<string>({
    max: flowLogLimits.followersMax,
    displace: (id) => this.#remove(id),
  });
  #subscription: AbortController | undefined;

  constructor(options: FollowersOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#byId.size;
  }

  /** Returns the follower with the flows of this round in `answered`. @throws CONTROL_LIMIT */
  advance(id: string, round: number, interest: Interest): Follower {
    const follower = this.#byId.get(id) ?? this.#add(id, round, interest);
    if (round > follower.round) {
      Object.assign(follower, {
        round,
        answered: follower.pending,
        pending: new FlowBatch(follower.sieve),
        seen: undefined,
      });
    }
    follower.expiry?.cancel();
    follower.expiry = this.#options.clock.setTimer(flowLogLimits.followerIdleMs, () => this.#remove(id));
    if (follower.wantsAllowed) this.#subscribe(follower.answered);
    return follower;
  }

  refused(record: FlowRecord): void {
    for (const { pending, wantsAudits } of this.#byId.values())
      if (wantsAudits || !record.refusal?.isAudit) pending.table.add(record);
  }

  close(): void {
    for (const id of this.#byId.keys()) this.#remove(id);
  }

  #add(id: string, round: number, interest: Interest): Follower {
    const { followersMax: max } = flowLogLimits;
    if (!this.#places.enter(interest.tenant ?? "", id))
      throw new FabricError(
        "CONTROL_LIMIT",
        "follow flows: the limit followersMax is reached; stop another follower",
        {
          details: { limit: "followersMax", max },
        },
      );
    const follower = {
      ...interest,
      round,
      answered: new FlowBatch(interest.sieve),
      pending: new FlowBatch(interest.sieve),
      seen: new Set<number>(),
    };
    if (round > 0)
      follower.answered.gaps.add(
        "its agent restarted or lost contact during the watch; earlier flows are missing",
      );
    this.#byId.set(id, follower);
    return follower;
  }

  #remove(id: string): void {
    const follower = this.#byId.get(id);
    follower?.expiry?.cancel();
    this.#places.leave(follower?.tenant ?? "", id);
    this.#byId.delete(id);
    if (this.#ofAllowed().length > 0) return;
    this.#subscription?.abort();
    this.#subscription = undefined;
  }

  #ofAllowed(): readonly Follower[] {
    return [...this.#byId.values()].filter(({ wantsAllowed }) => wantsAllowed);
  }

  #subscribe({ gaps }: FlowBatch): void {
    if (this.#subscription) return;
    const subscription = new AbortController();
    const lost = () => {
      for (const { pending } of this.#ofAllowed())
        pending.gaps.add("too many new connections; allowed flows are sampled");
    };
    try {
      this.#options.traffic.followConnections((each) => this.#opened(each), lost, subscription.signal);
      this.#subscription = subscription;
    } catch (error) {
      if (!isFabricError(error)) throw error;
      gaps.add(`new allowed flows are missing: ${error.message}`);
    }
  }

  #opened(connection: TrackedConnection): void {
    const record = this.#options.recordOf(connection);
    if (!record) return;
    // The packet filter has just accepted it, and whether it stays open is not known.
    const accepted = { ...record, open: 0, isUnreplied: false };
    for (const follower of this.#ofAllowed())
      if (isNewTo(follower, connection)) follower.pending.table.add(accepted);
  }
}

export function isNewTo({ seen }: Follower, { id }: TrackedConnection): boolean {
  return seen === undefined || seen.size < seen.add(id).size;
}
