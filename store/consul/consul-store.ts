/**
 * The store in Consul: a log of transactions in its key/value store. Each server holds the state that results from the
 * log.
 *
 * Consul's keys cannot implement the contract directly: they count no versions, compare no values and have no branch
 * for a failed comparison, and a blocking query skips intermediate changes. But Consul can guarantee that exactly one
 * writer creates a key. This gives all servers the same order of entries, and the pure core computes the same state on
 * each of them. A lease is a key that each renewal rewrites; servers end leases whose keys stop changing.
 *
 * A Consul that was restored from a backup is another store. An open store detects this when it looks for the next
 * entry; it then gives the restored data a new id and closes (identity.ts).
 *
 * Always holds: the store contract, for any number of servers over one prefix. A read first asks Consul for new
 * entries. Source: Consul's KV store, transactions, blocking queries and sessions.
 */
import { randomUUID } from "node:crypto";
import { type Clock, systemClock } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { Quota } from "../../base/queue/index.ts";
import { checkItems, checkTxn, defaultStoreLimits, newLease, type StoreLimits } from "../core/limits.ts";
import type { StoreOptions } from "../core/options.ts";
import { replacementWrites } from "../core/replacement.ts";
import { type RollbackOptions, rolledBack } from "../core/rollback.ts";
import { applyTxn, emptyState, isReadOnly, readRange } from "../core/state.ts";
import { leaseEnded, storeClosed } from "../core/state-store.ts";
import { WatchHub } from "../core/watch-hub.ts";
import type {
  Lease,
  RangeOptions,
  RangeResult,
  Replacement,
  Store,
  StoreMember,
  Txn,
  TxnResult,
  WatchBatch,
} from "../store.ts";
import { Appender } from "./appender.ts";
import type { ConsulAccess } from "./consul-agent.ts";
import { ConsulApi } from "./consul-api.ts";
import { HoldWatch, stages } from "./hold.ts";
import { identify, isRename, renameStore, sealStore } from "./identity.ts";
import { expireLeases } from "./lease-expiry.ts";
import { LeaseKeys } from "./lease-keys.ts";
import { type ConsulLimits, consulLimits } from "./limits.ts";
import type { Command } from "./log-entry.ts";
import { LogKeys } from "./log-keys.ts";
import { followLog } from "./log-tail.ts";
import { MemberProbe } from "./member-probe.ts";
import type { Repeat } from "./repeat.ts";
import { type Identity, loadSnapshot, Replica, type ReplicaState } from "./replica.ts";
import { Snapshots } from "./snapshots.ts";

export interface ConsulStoreOptions extends StoreOptions, ConsulAccess {
  readonly prefix: string;
  readonly random?: () => number;
  readonly consulLimits?: Partial<ConsulLimits>;
}

interface Parts {
  readonly api: ConsulApi;
  readonly keys: LogKeys;
  readonly clock: Clock;
  readonly limits: StoreLimits;
  readonly consulLimits: ConsulLimits;
  readonly newId: () => string;
  readonly random: () => number;
  /** Opens another client for the same Consul. */
  readonly connect: () => ConsulApi;
  readonly rollback: RollbackOptions;
}

export class ConsulStore implements Store {
  readonly id: string;
  readonly #leaseQuota: Quota;
  readonly #parts: Parts;
  readonly #hub: WatchHub;
  readonly #replica: Replica;
  readonly #appender: Appender;
  readonly #snapshots: Snapshots;
  readonly #tail: Repeat;
  readonly #judge: Repeat;
  readonly #leases: LeaseKeys;
  readonly #holds: HoldWatch;
  readonly #members: MemberProbe;
  #isRolledBack = false;
  #closing: Promise<void> | undefined;

  private constructor(parts: Parts, identity: Identity, initial: ReplicaState) {
    const { api, keys, clock, limits, consulLimits: times, newId } = parts;
    this.id = identity.id;
    this.#parts = parts;
    this.#members = new MemberProbe(api.agents);
    this.#leaseQuota = new Quota(parts.limits.leasesMax, () => this.#replica.current.state.leases.size);
    this.#hub = new WatchHub(limits, initial.state.revision, initial.state.revision === emptyState.revision);
    this.#snapshots = new Snapshots({ ...parts, limits: times });
    this.#appender = new Appender({
      api,
      keys,
      clock,
      limits: times,
      pendingMax: limits.pendingTxnsMax,
      newId,
    });
    this.#replica = new Replica(
      {
        api,
        keys,
        identity,
        hub: this.#hub,
        onEntry: (writer, outcomes) => {
          if (isRename(writer)) this.#replica.catchUp().catch(() => undefined);
          this.#appender.applied(writer, outcomes);
          this.#snapshots.consider(this.#replica);
          this.#holds.observe(this.#replica.current.hold);
        },
        onJump: () => {
          this.#appender.lost();
          this.#holds.observe(this.#replica.current.hold);
        },
        onRolledBack: () => this.#endRolledBack(),
      },
      initial,
    );
    this.#holds = new HoldWatch(clock, limits.restoreStallMs, async (id) => {
      await this.#appender.append(this.#replica, { kind: "drop", id });
    });
    this.#holds.observe(initial.hold);
    const shared = { ...parts, limits: times, hub: this.#hub, replica: this.#replica };
    this.#tail = followLog(shared);
    this.#leases = new LeaseKeys(parts);
    this.#judge = expireLeases({
      ...shared,
      end: async (lease) => {
        await this.#appender.append(this.#replica, { kind: "end", lease });
      },
    });
  }

  /** @throws STORE_UNAVAILABLE, STORE_DENIED, STORE_CORRUPT, STORE_SCHEMA_NEWER, STORE_INVALID_PREFIX */
  static async open(options: ConsulStoreOptions): Promise<ConsulStore> {
    const connect = () => new ConsulApi(options, { ...consulLimits, ...options.consulLimits });
    const parts: Parts = {
      api: connect(),
      connect,
      rollback: options.rollback ?? { marks: () => [] },
      keys: new LogKeys(options.prefix),
      clock: options.clock ?? systemClock,
      limits: { ...defaultStoreLimits, ...options.limits },
      consulLimits: { ...consulLimits, ...options.consulLimits },
      newId: options.newId ?? randomUUID,
      random: options.random ?? Math.random,
    };
    const { api, keys, rollback } = parts;
    try {
      let identity = await identify(api, keys, parts.newId);
      if (rollback.isKnown) {
        await renameStore(parts, identity.id, rollback);
        identity = await identify(api, keys, parts.newId);
      }
      const store = new ConsulStore(parts, identity, await loadSnapshot(api, keys));
      await store.#replica.catchUp();
      store.#tail.start();
      store.#judge.start();
      return store;
    } catch (error) {
      api.close();
      throw error;
    }
  }

  async range(prefix: string, options: RangeOptions = {}): Promise<RangeResult> {
    this.#assertOpen(`range "${prefix}"`);
    if (!options.stale) await this.#replica.catchUp();
    return readRange(this.#replica.current.state, prefix, options);
  }

  async txn(txn: Txn): Promise<TxnResult> {
    this.#assertOpen("store transaction");
    const { limits } = this.#parts;
    checkTxn(txn, limits);
    if (!isReadOnly(txn))
      return (await this.#appender.append(this.#replica, { kind: "txn", txn })) as TxnResult;
    await this.#replica.catchUp();
    return applyTxn(this.#replica.current.state, txn, limits).result;
  }

  watch(prefix: string, fromRevision: number, signal: AbortSignal): AsyncIterable<WatchBatch> {
    return this.#hub.watch(prefix, fromRevision, signal);
  }

  grantLease(ttlMs: number): Promise<Lease> {
    return this.#leaseQuota.run(() => this.#grantLease(ttlMs));
  }

  async #grantLease(ttlMs: number): Promise<Lease> {
    this.#assertOpen("grant lease");
    const { limits, newId } = this.#parts;
    const lease = newLease(newId(), ttlMs, limits);
    if (this.#replica.current.state.leases.size >= limits.leasesMax) {
      throw new FabricError(
        "STORE_LIMIT",
        `grant lease: the maximum of ${limits.leasesMax} leases is reached; revoke some`,
        {
          details: { limit: "leasesMax", max: limits.leasesMax },
        },
      );
    }
    await this.#leases.open(lease.id);
    await this.#appender.append(this.#replica, { kind: "grant", lease });
    return lease;
  }

  async keepAlive(lease: string): Promise<void> {
    this.#assertOpen(`keep lease ${lease} alive`);
    if (!(await this.#leases.renew(lease))) throw leaseEnded(lease);
    // The lease's end may be in the log while its key still exists, and the lease may belong to another server and not
    // be visible here yet.
    const isThere = () => this.#replica.current.state.leases.get(lease) !== undefined;
    if (!isThere()) await this.#replica.catchUp();
    if (!isThere()) throw leaseEnded(lease);
  }

  async replace(replacement: Replacement): Promise<number> {
    this.#assertOpen("replace the content of the store");
    const { limits, consulLimits: times, newId } = this.#parts;
    checkItems(replacement, limits);
    const id = newId();
    const append = (command: Command) => this.#appender.append(this.#replica, command);
    await append({ kind: "hold", id });
    try {
      const writes = replacementWrites(this.#replica.current.state.items.prefix(""), replacement);
      for (const part of stages(writes, times.entryBytesMax))
        await append({ kind: "stage", id, writes: part });
      return (await append({ kind: "replace", id })) as number;
    } catch (error) {
      await append({ kind: "drop", id }).catch(() => undefined);
      throw error;
    }
  }

  async revokeLease(lease: string): Promise<void> {
    this.#assertOpen(`revoke lease ${lease}`);
    await this.#appender.append(this.#replica, { kind: "end", lease });
    await this.#leases.remove(lease);
  }

  members(timeoutMs: number): Promise<readonly StoreMember[]> {
    return this.#members.members(timeoutMs);
  }

  async seal(level: number): Promise<void> {
    this.#assertOpen("seal the store");
    await sealStore(this.#parts.api, this.#parts.keys, this.id, level);
    await this.#replica.catchUp();
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#holds.close();
    this.#hub.close();
    await this.#appender.settled();
    this.#parts.api.close();
    await Promise.all([this.#tail.close(), this.#judge.close(), this.#snapshots.settled()]);
  }

  /** Consul holds another store now, which gets its own id. */
  #endRolledBack(): void {
    if (this.#isRolledBack || this.#closing) return;
    this.#isRolledBack = true;
    this.#appender.end();
    this.#holds.close();
    detach("rename a restored store", this.#rename());
  }

  async #rename(): Promise<void> {
    const { connect, rollback, clock, consulLimits: times } = this.#parts;
    await Promise.all([this.#tail.close(), this.#judge.close()]);
    this.#hub.interrupt(rolledBack("watch the store", false));
    const api = connect();
    while (!this.#closing) {
      try {
        await renameStore({ ...this.#parts, api }, this.id, rollback);
        break;
      } catch {
        await clock.sleep(times.retryMaxMs);
      }
    }
    api.close();
    if (!this.#closing) rollback.onClosed?.();
  }

  #assertOpen(action: string): void {
    if (this.#closing) throw storeClosed(action);
    if (this.#isRolledBack) throw rolledBack(action, false);
  }
}
