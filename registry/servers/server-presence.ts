/**
 * Keeps the record of this server in the store while it runs. On a shared store the record has a lease and names
 * the server's pulse, so that it disappears when the server dies or loses the store. An embedded store has one server,
 * which replaces the record of its predecessor and writes nothing more.
 */
import { Attempts, type Clock, nextPassMs, pause, waitAtMost } from "../../base/clock/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import { putRecord, type Store } from "../../store/index.ts";
import { serverKey, serversPrefix } from "../keys.ts";
import type { RegistryReads } from "../reads.ts";
import { pulseLimits } from "./pulse-limits.ts";
import type { ServerPulse } from "./server-pulse.ts";
import type { ServerRecord } from "./server-record.ts";

/** Time for which a dead server stays listed. */
export const serverTtlMs = 10_000;
const renewEveryMs = serverTtlMs / 4;
/** A long lease is renewed after this share of its TTL, which leaves more than two minutes for a stall of the store. */
const heldRenewalShare = 1 / 6;
/** Maximum time that a stopping server waits for the store to remove its record. */
export const serverLeaveMaxMs = 1000;

export interface ServerPresenceOptions {
  readonly store: Pick<Store, "txn" | "grantLease" | "keepAlive" | "revokeLease">;
  /** True if other servers may use the same store. */
  readonly shared: boolean;
  readonly registry: Pick<RegistryReads, "servers">;
  readonly pulse?: Pick<ServerPulse, "id" | "holdsRecords">;
  readonly clock: Clock;
  /** Called for the first of consecutive failures. The write is retried. */
  readonly onFailure: (error: unknown) => void;
}

interface PresenceLease {
  readonly id: string;
  /** As requested. */
  readonly ttlMs: number;
  /** Monotonic time at which the last renewal, or the grant, was sent. */
  renewedAtMs: number;
  /** The record that was written under this lease. */
  written?: ServerRecord;
}

export class ServerPresence {
  readonly #options: ServerPresenceOptions;
  #ending = new AbortController();
  #running: Promise<void> = Promise.resolve();
  #lease: PresenceLease | undefined;
  readonly #attempts: Attempts;
  #isShared: boolean;
  #server: ServerRecord | undefined;

  constructor(options: ServerPresenceOptions) {
    this.#options = options;
    this.#attempts = new Attempts({ action: "list this server in the catalog", clock: options.clock });
    this.#isShared = options.shared;
  }

  /**
   * Writes the record, in place of that of an earlier call. Resolves after the first attempt. Never rejects: a server that
   * cannot write can still answer reads.
   */
  async announce(server: ServerRecord): Promise<void> {
    this.#server = server;
    this.#ending.abort();
    this.#attempts.reset();
    this.#ending = new AbortController();
    const { signal } = this.#ending;
    const first = this.#running.then(() => this.#attempt(server));
    this.#running = first.then(() => this.#repeat(server, signal));
    await first;
  }

  /** Gives the record a lease, because the store has become shared. Never rejects. */
  async share(): Promise<void> {
    this.#isShared = true;
    if (this.#server) await this.announce(this.#server);
  }

  async close(): Promise<void> {
    const { store, clock } = this.#options;
    this.#ending.abort();
    const leaving = this.#running.then(() => (this.#lease ? store.revokeLease(this.#lease.id) : undefined));
    // The lease expires by itself if the store does not respond.
    await waitAtMost(clock, serverLeaveMaxMs, leaving).catch(() => undefined);
  }

  async #repeat(server: ServerRecord, signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    while (this.#isShared || this.#attempts.failures > 0) {
      await pause(clock, nextPassMs(clock, renewEveryMs), signal);
      if (signal.aborted) return;
      await this.#attempt(server);
    }
  }

  async #attempt(server: ServerRecord): Promise<void> {
    try {
      await this.#write(server);
      this.#attempts.reset();
    } catch (error) {
      if (this.#ending.signal.aborted) return;
      if (this.#attempts.failures === 0) this.#options.onFailure(error);
      this.#attempts.failed(error);
    }
  }

  async #write(server: ServerRecord): Promise<void> {
    const { store, registry, pulse, clock } = this.#options;
    const put = (record: ServerRecord) => putRecord(serverKey(record.id), record);
    if (!this.#isShared) {
      await store.txn({ success: [{ op: "deletePrefix", prefix: serversPrefix }, put(server)] });
      return;
    }
    const ttlMs = pulse?.holdsRecords ? pulseLimits.heldTtlMs : serverTtlMs;
    const isListed = (lease: PresenceLease) =>
      lease.written === server && registry.servers().some(({ id }) => id === server.id);
    const held = this.#lease?.ttlMs === ttlMs && ttlMs > serverTtlMs ? this.#lease : undefined;
    if (held && isListed(held) && clock.monotonicMs() - held.renewedAtMs < ttlMs * heldRenewalShare) return;
    const lease = await this.#renewedLease(ttlMs);
    if (isListed(lease)) return;
    await store.txn({
      success: [{ ...put({ ...server, ...(pulse && { pulse: pulse.id }) }), lease: lease.id }],
    });
    lease.written = server;
  }

  async #renewedLease(ttlMs: number): Promise<PresenceLease> {
    const { store, clock } = this.#options;
    const renewedAtMs = clock.monotonicMs();
    if (this.#lease?.ttlMs === ttlMs) {
      try {
        await store.keepAlive(this.#lease.id);
        this.#lease.renewedAtMs = renewedAtMs;
        return this.#lease;
      } catch (error) {
        if (!isFabricError(error, "STORE_LEASE_NOT_FOUND")) throw error;
      }
    }
    this.#lease = { id: (await store.grantLease(ttlMs)).id, ttlMs, renewedAtMs };
    return this.#lease;
  }
}
