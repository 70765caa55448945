/**
 * The node lease, from one welcome to the next. A welcome under another node lease invalidates all addresses of the
 * earlier one. The node first stops allocating, then claims again those that nobody has taken, then detaches the endpoints
 * with the others, and only then uses the new node lease. Failed detaches are retried until all are done. If the old lease
 * still has blocks, the servers may assign them only some time after that, or after `reclaimAfter` if the agent crashes.
 *
 * A welcome under the same node lease does that for the claims that the store does not know, as after a restored disk.
 *
 * When a new store takes over the node lease from another one, the node lease continues and nothing is released.
 *
 * Always holds: welcomes are processed one at a time, in order of arrival, so that store and epoch belong together.
 */
import type { Clock } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import type { JoinedNodeLease, ServerWelcome } from "../../../control/index.ts";
import type { Concession, NodeIpam } from "../../../ipam/index.ts";
import type { EndpointService } from "../../../plugins/index.ts";
import type { Store } from "../../../store/index.ts";
import type { Log } from "../../process/log.ts";
import {
  type KnownRenewal,
  knownPlan,
  knownRenewal,
  knownSharedStore,
  rememberPlan,
  rememberRenewal,
  rememberSharedStore,
} from "./agent-journal.ts";

/**
 * Quarantine of an earlier node lease's addresses before other nodes may get them; also the delay between attempts to release
 * them.
 */
const quarantineMs = 30_000;
const detachRetryMs = 2000;

export interface NodeLeaseHolderOptions {
  readonly journal: Store;
  readonly clock: Clock;
  readonly ipam: NodeIpam;
  readonly endpoints: EndpointService;
  /** Notifies the servers that this node uses nothing from an earlier node lease. */
  readonly relinquish: (epoch: number) => Promise<void>;
  readonly log: Log;
}

export class NodeLeaseHolder {
  readonly #options: NodeLeaseHolderOptions;
  #plan: string | undefined;
  #renewal: KnownRenewal | undefined;
  #sharedStore: string | undefined;
  #isSharedStoreSaved = true;
  #following: Promise<void> = Promise.resolve();
  /** Earlier node leases of the current plan whose blocks are still claimed. */
  readonly #owed = new Set<number>();
  #retrying = false;
  /** Stays true after a failure, which may follow the loss of some leases. */
  #isEntering = false;

  static async open(options: NodeLeaseHolderOptions): Promise<NodeLeaseHolder> {
    const holder = new NodeLeaseHolder(options, await knownPlan(options.journal));
    holder.#renewal = await knownRenewal(options.journal);
    holder.#sharedStore = await knownSharedStore(options.journal);
    return holder;
  }

  private constructor(options: NodeLeaseHolderOptions, plan: string | undefined) {
    this.#options = options;
    this.#plan = plan;
  }

  /** The node lease that the node asks a server to continue. */
  get current(): { readonly storeId: string; readonly epoch: number } | undefined {
    const epoch = this.#options.ipam.epoch();
    return epoch === undefined || this.#plan === undefined ? undefined : { storeId: this.#plan, epoch };
  }

  /** Like `current`, with its last known renewal or 0. That number, or `isStoreShared`, shows a server that its store is old. */
  get stated(): (KnownRenewal & { readonly isStoreShared?: true }) | undefined {
    const { current } = this;
    const { storeId, epoch, renewal = 0 } = this.#renewal ?? {};
    return (
      current && {
        ...current,
        renewal: storeId === current.storeId && epoch === current.epoch ? renewal : 0,
        ...(this.#sharedStore === current.storeId && { isStoreShared: true }),
      }
    );
  }

  /** Notes at once that this store is on etcd or Consul, and saves that without delaying the caller. */
  noteSharedStore(storeId: string): void {
    if (this.#sharedStore === storeId && this.#isSharedStoreSaved) return;
    const { journal, log } = this.#options;
    this.#sharedStore = storeId;
    this.#isSharedStoreSaved = true;
    rememberSharedStore(journal, storeId).catch((error: unknown) => {
      this.#isSharedStoreSaved = false;
      log.debug({ error }, "save that the store is shared; the server's next report tries again");
    });
  }

  /** Notes the number of a renewal at once, and saves it without delaying the caller. */
  noteRenewal({ epoch, renewal = 0 }: JoinedNodeLease): void {
    const { stated } = this;
    if (stated?.epoch !== epoch || renewal <= stated.renewal) return;
    const { journal, log } = this.#options;
    this.#renewal = { storeId: stated.storeId, epoch, renewal };
    rememberRenewal(journal, this.#renewal).catch((error: unknown) =>
      log.debug({ error }, "save the number of the renewal; the next renewal tries again"),
    );
  }

  /** Gives up claims and addresses that another node has, with their endpoints. @throws IPAM_UNAVAILABLE */
  async concede(concession: Concession): Promise<void> {
    try {
      await this.#options.ipam.concede(concession);
    } finally {
      if (concession.taken.length > 0) await this.clear();
    }
  }

  /** Resolves when the node has entered the node lease of the welcome. @throws IPAM_UNAVAILABLE */
  joined(welcome: ServerWelcome): Promise<void> {
    const entering = this.#following.then(() => this.#enter(welcome));
    this.#following = entering.catch(() => undefined);
    return entering;
  }

  async #enter(welcome: ServerWelcome): Promise<void> {
    const { storeId, epoch, reclaimAfterMs, sentAtMs, takenOver, unconfirmed } = welcome;
    const { journal, ipam } = this.#options;
    if (this.#plan !== storeId) {
      const goesOn = takenOver && ipam.epoch() === epoch;
      // Epochs of two stores cannot be compared; no store uses 0.
      if (this.#plan !== undefined && !goesOn) await ipam.fence(0, reclaimAfterMs);
      await rememberPlan(journal, storeId);
      this.#plan = storeId;
      this.#owed.clear();
    }
    const earlier = ipam.epochs();
    const hasFailed = this.#isEntering;
    this.#isEntering = true;
    const lost = await ipam.enter(epoch, reclaimAfterMs, unconfirmed);
    this.#isEntering = false;
    for (const each of earlier) if (each !== 0) this.#owed.add(each);
    this.#owed.delete(epoch);
    if (earlier[0] !== epoch || lost.length > 0 || hasFailed) await this.clear();
    await ipam.renewed(sentAtMs, epoch, reclaimAfterMs);
    this.noteRenewal(welcome);
  }

  /** Detaches endpoints without a lease, and retries until all are detached. */
  async clear(): Promise<void> {
    const { endpoints, log, clock } = this.#options;
    const errors = await endpoints.detachVoid();
    for (const error of errors) log.error({ error }, "detach an endpoint with invalid addresses; retrying");
    if (errors.length === 0) {
      for (const epoch of this.#owed) this.#relinquishLater(epoch);
      this.#owed.clear();
    } else if (!this.#retrying) {
      this.#retrying = true;
      clock.setTimer(detachRetryMs, () => {
        this.#retrying = false;
        detach("clear the node lease", this.clear());
      });
    }
  }

  /** Releases the blocks after a quarantine, because other nodes may still send to the old addresses. */
  #relinquishLater(epoch: number): void {
    const { clock, relinquish, log } = this.#options;
    const plan = this.#plan;
    clock.setTimer(quarantineMs, () => {
      if (this.#plan !== plan) return;
      relinquish(epoch).catch((error: unknown) => {
        log.warn({ error, epoch }, "release the blocks of an earlier node lease; retrying");
        this.#relinquishLater(epoch);
      });
    });
  }
}
