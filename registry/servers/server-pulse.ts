/**
 * Shows the other servers of a shared store that this process runs, by the key `pulses/<id>` with a short lease
 * (docs/internals/invariants.md#pulses). The server's record and the liveness keys of its nodes name this id and have
 * long leases, so they outlast a stall of the store. The reapers of the other servers remove them if the pulse stays away.
 *
 * The lease is longer by the allowances for a distant store and for the most distant agent, which needs that time to notice
 * the loss of this server and to join another one.
 *
 * Always holds: the id belongs to one process, so a restarted server does not keep the nodes of its predecessor alive.
 *
 * Cost: one renewal per server every 1.5 s. After a stall, each server writes one key, whatever the number of its nodes.
 */
import { randomUUID } from "node:crypto";
import { allowanceMs, type Clock, Runner } from "../../base/clock/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import type { Store } from "../../store/index.ts";
import { pulseKey } from "../keys.ts";
import type { RegistryReads } from "../reads.ts";
import { pulseLimits } from "./pulse-limits.ts";
import type { Reaper } from "./reaper.ts";

const retryMs = 250;
/** A lease cannot change its TTL, and a new one costs two writes, so jitter up to this factor must not replace it. */
const jitter = 1.25;

/** etcd rounds a TTL up to whole seconds. */
const wholeSecondsOf = (ms: number) => 1000 * Math.floor(ms / 1000);

export interface ServerPulseOptions {
  /** Must be new for each process. */
  readonly id?: string;
  readonly store: Store;
  readonly registry: Pick<RegistryReads, "servers" | "contact" | "barrier">;
  readonly clock: Clock;
  /** Called for the first of consecutive failures. The work is retried. */
  readonly onFailure: (action: string, error: unknown) => void;
}

export class ServerPulse {
  readonly id: string;
  readonly #options: ServerPulseOptions;
  readonly #renewals: Runner;
  #reaper: Reaper | undefined;
  /** Set while the key is known to exist under it. */
  #lease: string | undefined;
  /** The time by which that lease is longer than on a LAN. */
  #allowedMs = 0;
  /** The longest round trip that an agent has reported since the last renewal, and in the interval before it. */
  #agentRoundTripsMs: [current: number, previous: number] = [0, 0];
  #renewedAtMs: number | undefined;

  constructor(options: ServerPulseOptions) {
    const action = "show the other servers that this one runs";
    this.#options = options;
    this.id = options.id ?? randomUUID();
    this.#renewals = new Runner({
      action,
      clock: options.clock,
      pass: () => this.#renew(),
      intervalMs: pulseLimits.pulseTtlMs / 4,
      retryMs,
      hasOwnStatus: true,
      onFailure: (error, failures) => failures === 1 && options.onFailure(action, error),
    });
  }

  /** Call it once the store is shared. Resolves after the first attempt, even if the store has refused it. */
  async start(): Promise<void> {
    const { Reaper } = await import("./reaper.ts");
    if (this.#renewals.isClosed) return;
    // The watch counts, because etcd's former leader can still renew a lease that has ended (etcd#15247).
    const onMissing = () => {
      this.#lease = undefined;
      this.#renewals.request();
    };
    this.#reaper ??= new Reaper({ ...this.#options, pulse: this.id, onMissing });
    this.#renewals.request();
    await this.#renewals.caughtUp();
  }

  /** True if records may rely on this pulse, because it is in the store. */
  get holdsRecords(): boolean {
    return this.#renewedAtMs !== undefined;
  }

  get sinceRenewalMs(): number {
    return this.#options.clock.monotonicMs() - (this.#renewedAtMs ?? 0);
  }

  /** Must get the round trip of each distant agent at every heartbeat. */
  noteAgent(roundTripMs: number): void {
    this.#agentRoundTripsMs[0] = Math.max(this.#agentRoundTripsMs[0], roundTripMs);
  }

  /** True if the lease that is in the store now is long enough for an agent with this round trip. */
  allowsFor(agentRoundTripMs: number): boolean {
    return wholeSecondsOf(allowanceMs(agentRoundTripMs)) <= this.#allowedMs * jitter;
  }

  /** Revokes the lease of an ended session in time. A node that has joined again by then has another lease. */
  release(lease: string, heartbeatAtMs: number, agentRoundTripMs: number): void {
    const allowedMs = this.#allowanceMs(agentRoundTripMs);
    this.#reaper?.revokeAt(lease, heartbeatAtMs + pulseLimits.agentSilenceMs + allowedMs);
  }

  /** Leaves the key to its TTL, which gives the agents time to reach another server. */
  close(): void {
    this.#renewals.stop();
    this.#reaper?.close();
  }

  async #renew(): Promise<void> {
    const { store, clock } = this.#options;
    const atMs = clock.monotonicMs();
    const allowedMs = wholeSecondsOf(this.#allowanceMs(Math.max(...this.#agentRoundTripsMs)));
    this.#agentRoundTripsMs = [0, this.#agentRoundTripsMs[0]];
    const fits = allowedMs <= this.#allowedMs * jitter && allowedMs >= this.#allowedMs / 2;
    if (!(await this.#isRenewed()) || !fits) {
      const { id: lease } = await store.grantLease(pulseLimits.pulseTtlMs + allowedMs);
      await store.txn({ success: [{ op: "put", key: pulseKey(this.id), value: new Uint8Array(0), lease }] });
      this.#lease = lease;
      this.#allowedMs = allowedMs;
    }
    this.#renewedAtMs = atMs;
    // The age counts from the start, so a renewal that has waited for a new leader is already due again.
    if (clock.monotonicMs() - atMs > pulseLimits.pulseTtlMs / 4) this.#renewals.request();
  }

  #allowanceMs(agentRoundTripMs: number): number {
    return allowanceMs(agentRoundTripMs) + allowanceMs(this.#options.registry.contact().roundTripMs);
  }

  async #isRenewed(): Promise<boolean> {
    if (this.#lease === undefined) return false;
    try {
      await this.#options.store.keepAlive(this.#lease);
      return true;
    } catch (error) {
      if (isFabricError(error, "STORE_LEASE_NOT_FOUND")) return false;
      throw error;
    }
  }
}
