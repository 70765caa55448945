/**
 * The store in etcd. Reads, transactions and leases are etcd's own. Watches read one bounded history in this process
 * (`core/watch-hub.ts`), which a single etcd watch feeds, so a thousand watches cost etcd one.
 *
 * etcd counts revisions for all its clients. The revision of this store is the last one at which one of its own keys
 * changed (own-revisions.ts).
 *
 * etcd transactions are bounded. A replacement takes many of them, whose intermediate states are never visible
 * (restore/).
 *
 * An etcd that was restored from a backup is another store. An open store detects this at the latest when it
 * reconnects; it then gives the restored data a new id and closes (identity.ts, progress.ts).
 *
 * Always holds: the store contract, for any number of processes over one prefix. Source: etcd's v3 API.
 */
import { randomUUID } from "node:crypto";
import { create } from "@bufbuild/protobuf";
import { detach } from "../../base/defects/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { Quota } from "../../base/queue/index.ts";
import { LeaseTimers } from "../core/lease-timers.ts";
import { checkItems, checkTxn, newLease } from "../core/limits.ts";
import { replacementWrites, restoring } from "../core/replacement.ts";
import { type RollbackOptions, rolledBack } from "../core/rollback.ts";
import { isReadOnly } from "../core/state.ts";
import { leaseEnded, storeClosed } from "../core/state-store.ts";
import { storeRecordOf } from "../core/store-record.ts";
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
import { calls } from "./calls.ts";
import type { Cluster } from "./cluster.ts";
import { type Connection, connectionOf, type EtcdStoreOptions } from "./connection.ts";
import { type Identity, identify, noteMembers, noteProgress, renameStore, sealStore } from "./identity.ts";
import { LeaseStream } from "./lease-stream.ts";
import { probeMembers } from "./member-probe.ts";
import { evidenceOfForce, mayBeForced, votersIn } from "./membership.ts";
import { OwnRevisions } from "./own-revisions.ts";
import {
  type KeyValue,
  LeaseGrantRequestSchema,
  LeaseRevokeRequestSchema,
  type ResponseHeader,
} from "./proto/gen/etcd_pb.ts";
import { readRange } from "./read-range.ts";
import { Restorer } from "./restore/restorer.ts";
import { guardedTxn, leaseNumber, planTxn, wrote } from "./txn-plan.ts";
import { WatchFeed } from "./watch-feed.ts";

export type { EtcdStoreOptions };

interface Parts extends Connection {
  readonly cluster: Cluster;
  readonly restorer: Restorer;
  readonly newId: () => string;
  readonly rollback: RollbackOptions;
}

export class EtcdStore implements Store {
  readonly id: string;
  /** True if the data came from an embedded store. Its users then need the revisions of moved/continued-store.ts. */
  readonly isMoved: boolean;
  readonly #leaseQuota: Quota;
  readonly #parts: Parts;
  readonly #hub: WatchHub;
  readonly #feed: WatchFeed;
  readonly #revisions: OwnRevisions;
  readonly #leaseStream: LeaseStream;
  /** The leases granted here, only to limit their number: etcd ends them. */
  readonly #granted: LeaseTimers;
  /** The members that the store's record is known to list. */
  #notedMembers = "";
  #isRolledBack = false;
  #closing: Promise<void> | undefined;

  private constructor(parts: Parts, identity: Identity) {
    const { cluster, space, limits, clock } = parts;
    this.id = identity.id;
    this.isMoved = identity.isMoved;
    this.#parts = parts;
    this.#leaseQuota = new Quota(parts.limits.leasesMax, () => this.#granted.size);
    this.#hub = new WatchHub(limits, identity.revision, identity.created);
    this.#granted = new LeaseTimers(clock, () => {});
    this.#leaseStream = new LeaseStream(cluster, clock, parts.etcdLimits.leaseStreamsMax);
    const { restorer } = parts;
    this.#feed = new WatchFeed(
      {
        cluster,
        space,
        hub: this.#hub,
        clock,
        limits: parts.etcdLimits,
        currentRevision: () => this.#quietRevision(),
        onMarker: (modRevision) => restorer.saw(modRevision),
        onRecord: (record) => this.#isOurs(record),
      },
      identity.revision + 1,
    );
    this.#revisions = new OwnRevisions({
      ...parts,
      limits: parts.etcdLimits,
      hub: this.#hub,
      feed: this.#feed,
    });
    cluster.watchHistory({
      record: async (record, header, members) => {
        const known = record && storeRecordOf(record.value)?.members;
        const force = mayBeForced(known) && evidenceOfForce(known, await votersIn(members()));
        if (force) this.#endRolledBack(force);
        if (force || !this.#isOurs(record))
          throw rolledBack(`read the record of store "${space.prefix}"`, false);
        if (record) this.#noteTerm(record, header);
      },
      rolledBack: (evidence) => this.#endRolledBack(evidence),
    });
  }

  /** @throws STORE_UNAVAILABLE, STORE_DENIED, STORE_CORRUPT, STORE_SCHEMA_NEWER, STORE_INVALID_PREFIX, STORE_MOVED */
  static async open(options: EtcdStoreOptions): Promise<EtcdStore> {
    const connection = connectionOf(options);
    const { space, limits, etcdLimits: times, clock, connect } = connection;
    const cluster = connect();
    const restorer = new Restorer({ cluster, space, clock, stallMs: limits.restoreStallMs });
    const { newId = randomUUID, rollback = { marks: () => [] } } = options;
    const parts = { ...connection, cluster, restorer, newId, rollback };
    try {
      await cluster.connected();
      for (;;) {
        const identity = await identify(cluster, space, newId, rollback, options.move);
        const { historyAfter: revision = identity.revision } = options;
        // The state at the first revision must not be in the middle of a replacement.
        const marker = await restorer.readMarker(identity.revision);
        if (!marker) return new EtcdStore(parts, { ...identity, revision });
        restorer.saw(marker.modRevision);
        await clock.sleep(times.retryMaxMs);
      }
    } catch (error) {
      restorer.close();
      await cluster.close();
      throw error;
    }
  }

  async range(prefix: string, options: RangeOptions = {}): Promise<RangeResult> {
    const action = `range "${prefix}"`;
    this.#assertOpen(action);
    for (;;) {
      const { revision, items, more } = await readRange(this.#parts, prefix, options, action);
      if (options.probe) return { revision: await this.#revisions.probed(revision, action), items, more };
      const { reached } = this.#hub;
      const mayLag = options.stale === true && revision <= reached;
      const own = mayLag ? this.#hub.lastChange(revision) : await this.#revisions.own(revision, action);
      if (!this.#feed.isTorn(revision)) return { revision: own, items, more };
    }
  }

  async txn(txn: Txn): Promise<TxnResult> {
    const action = "store transaction";
    this.#assertOpen(action);
    const { cluster, space, limits } = this.#parts;
    checkTxn(txn, limits);
    const readOnly = isReadOnly(txn);
    const { request, answer } = readOnly ? planTxn(space, txn) : guardedTxn(space, txn);
    for (;;) {
      const { succeeded, responses, header } = await cluster.call(calls.txn, request, {
        action,
        repeatable: readOnly,
      });
      const reached = Number(header?.revision);
      const results = answer(succeeded, responses, reached);
      if (!results) throw restoring(action);
      if (wrote(responses)) return { revision: reached, succeeded, results };
      const revision = await this.#revisions.own(reached, action);
      if (!this.#feed.isTorn(reached)) return { revision, succeeded, results };
    }
  }

  watch(prefix: string, fromRevision: number, signal: AbortSignal): AsyncIterable<WatchBatch> {
    return this.#hub.watch(prefix, fromRevision, signal);
  }

  grantLease(ttlMs: number): Promise<Lease> {
    return this.#leaseQuota.run(() => this.#grantLease(ttlMs));
  }

  async #grantLease(ttlMs: number): Promise<Lease> {
    this.#assertOpen("grant lease");
    const { cluster, limits } = this.#parts;
    newLease("", ttlMs, limits);
    if (this.#granted.size >= limits.leasesMax) {
      throw new FabricError(
        "STORE_LIMIT",
        `grant lease: the maximum of ${limits.leasesMax} leases per process is reached; revoke some`,
        { details: { limit: "leasesMax", max: limits.leasesMax } },
      );
    }
    // If the lease is granted twice, one of the two has no keys and expires.
    const { id, ttl } = await cluster.call(
      calls.leaseGrant,
      create(LeaseGrantRequestSchema, { ttl: BigInt(Math.ceil(ttlMs / 1000)) }),
      { action: "grant lease", repeatable: true },
    );
    const lease = { id: `${id}`, ttlMs: Number(ttl) * 1000 };
    if (!this.#closing) this.#granted.start(lease);
    return lease;
  }

  async keepAlive(lease: string): Promise<void> {
    const action = `keep lease ${lease} alive`;
    this.#assertOpen(action);
    const { cluster, etcdLimits: times } = this.#parts;
    const number = leaseNumber(lease);
    const ttl = await cluster.onSomeMember(action, times.requestTimeoutMs, (member, { attemptMs }) =>
      this.#leaseStream.keepAlive(member, number, attemptMs),
    );
    if (ttl === 0) throw leaseEnded(lease);
    this.#granted.renew(lease);
  }

  async replace(replacement: Replacement): Promise<number> {
    const action = "replace the content of the store";
    this.#assertOpen(action);
    const { restorer, limits } = this.#parts;
    checkItems(replacement, limits);
    const revision = await restorer.replace(async () =>
      replacementWrites((await readRange(this.#parts, "", {}, action)).items, replacement),
    );
    if (revision === undefined) return (await this.range("", { limit: 0 })).revision;
    // The replacement is complete, even if the watch is late.
    return this.#revisions.own(revision, action).catch(() => revision);
  }

  async revokeLease(lease: string): Promise<void> {
    const action = `revoke lease ${lease}`;
    this.#assertOpen(action);
    try {
      const request = create(LeaseRevokeRequestSchema, { id: leaseNumber(lease) });
      await this.#parts.cluster.call(calls.leaseRevoke, request, { action, repeatable: true });
    } catch (error) {
      if (!isFabricError(error, "STORE_LEASE_NOT_FOUND")) throw error;
    }
    this.#granted.stop(lease);
  }

  /** Also keeps the members in the store's record up to date. */
  async members(timeoutMs: number): Promise<readonly StoreMember[]> {
    const { cluster, space } = this.#parts;
    const { members, voters } = await probeMembers(cluster, space.storeKey, timeoutMs);
    if (voters !== undefined && voters.join() !== this.#notedMembers) {
      this.#notedMembers = voters.join();
      detach(
        "record the members of etcd",
        noteMembers(cluster, space, this.id)
          .catch(() => false)
          .then((isNoted) => {
            if (!isNoted) this.#notedMembers = "";
          }),
      );
    }
    return members;
  }

  async seal(level: number): Promise<void> {
    this.#assertOpen("seal the store");
    await sealStore(this.#parts.cluster, this.#parts.space, this.id, level);
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#granted.close();
    this.#parts.restorer.close();
    this.#hub.close();
    await this.#feed.close();
    this.#leaseStream.close();
    await this.#parts.cluster.close();
  }

  /** Rejects during a replacement, since the read would return neither the old nor the new state. */
  async #quietRevision(): Promise<number> {
    const { revision } = await readRange(this.#parts, "", { limit: 0 }, "find the revision");
    const marker = await this.#parts.restorer.readMarker(revision);
    if (!marker) return revision;
    this.#parts.restorer.saw(marker.modRevision);
    throw restoring("find the revision");
  }

  /** Returns whether the record in etcd names this store. A damaged record proves nothing. */
  #isOurs(record: KeyValue | undefined): boolean {
    const named = record && storeRecordOf(record.value)?.id;
    if (record && (named === undefined || named === this.id)) return true;
    this.#endRolledBack(record ? "another server has given it a new id" : "its record is gone");
    return false;
  }

  #noteTerm(record: KeyValue, header: ResponseHeader): void {
    const { cluster, space, clock } = this.#parts;
    // Deferred: the write needs the admission of a member, which is still in progress here.
    clock.setTimer(0, () =>
      detach("record the progress of etcd", noteProgress(cluster, space, record, header)),
    );
  }

  /** etcd holds another store now, which gets its own id. */
  #endRolledBack(evidence: string): void {
    if (this.#isRolledBack || this.#closing) return;
    this.#parts.rollback.onEvidence?.(evidence);
    this.#isRolledBack = true;
    this.#parts.cluster.abandon();
    this.#hub.interrupt(rolledBack("watch the store", false));
    detach("end the watch of etcd", this.#feed.close());
    detach("rename a restored store", this.#rename());
  }

  async #rename(): Promise<void> {
    const { connect, space, newId, rollback, clock, etcdLimits: times } = this.#parts;
    const cluster = connect();
    while (!this.#closing) {
      try {
        await renameStore(cluster, space, this.id, newId, rollback);
        break;
      } catch {
        await clock.sleep(times.retryMaxMs);
      }
    }
    await cluster.close();
    if (!this.#closing) rollback.onClosed?.();
  }

  #assertOpen(action: string): void {
    if (this.#closing) throw storeClosed(action);
    if (this.#isRolledBack) throw rolledBack(action, false);
  }
}
