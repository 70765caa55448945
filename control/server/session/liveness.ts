/**
 * A node is alive while the key `live/<node>` exists. Each session has its own lease, and moves the key to it. The agent's
 * heartbeats renew the lease, not a timer of the server. A goodbye deletes the key immediately. After a broken stream the
 * key stays for some seconds, because the agent usually reconnects within one.
 *
 * In an embedded store, the end of the lease marks the node as down. A shared store also ends leases when it has stalled.
 * The lease is long there, the key names the server's pulse, and the servers decide (registry/servers/reaper.ts).
 *
 * A delayed join can write the key under its own lease after its agent has moved to another server, and would delete
 * the key when that lease ends. Each heartbeat therefore checks the key's lease, and moves the key back if necessary.
 * It also writes a missing key at once, since etcd can end a lease before its time.
 *
 * An operator can free a node's blocks only while this key does not exist (ipam/node-leases.ts). The node lease is therefore
 * checked again after the key was written: a node whose blocks were freed just before is not welcomed under it.
 */
import type { Clock, Timer } from "../../../base/clock/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import {
  pulseLimits,
  type RegistryReads,
  type RegistryWrites,
  type ServerPulse,
} from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";

export type Pulse = Pick<
  ServerPulse,
  "id" | "holdsRecords" | "sinceRenewalMs" | "allowsFor" | "noteAgent" | "release"
>;

export interface LivenessOptions {
  readonly store: Pick<Store, "grantLease" | "keepAlive" | "revokeLease">;
  readonly writer: Pick<RegistryWrites, "setLive">;
  readonly registry: Pick<RegistryReads, "liveness">;
  readonly clock: Clock;
  /** TTL of the lease while no pulse holds the key. */
  readonly ttlMs: number;
  readonly pulse?: Pulse | undefined;
  /** Checks that the node lease is still valid; called after each write of the key. @throws IPAM_STALE_EPOCH */
  readonly confirm: () => Promise<void>;
  /** Returns true if the stored registrations may be outdated, and the agent is certain to sync all of them. */
  readonly awaitsSync?: () => boolean;
  readonly onFailure: (error: unknown) => void;
}

/**
 * Renews the lease of a node's previous session if its join is slow, as when a write waits for a lost member of the store.
 * The node has shown that it is alive, but may have spent most of the TTL on noticing the loss of its server.
 */
export function renewDuringJoin(
  node: string,
  { store, registry, clock }: Pick<LivenessOptions, "store" | "registry" | "clock">,
  ttlMs: number,
): Timer {
  return clock.setTimer(ttlMs / 10, () => {
    const lease = registry.liveness(node)?.lease;
    if (lease !== undefined) store.keepAlive(lease).catch(() => undefined);
  });
}

export class Liveness {
  readonly #options: LivenessOptions;
  readonly #node: string;
  #lease: string | undefined;
  /** The pulse that the key names under this lease. */
  #holder: Pulse | undefined;
  #renewedAtMs = 0;
  #heartbeatAtMs = 0;
  #roundTripMs = 0;
  /** Cleared when it has settled, so that it does not reach V8's old generation. */
  #renewal: Promise<void> | undefined;
  #ended = false;

  constructor(node: string, options: LivenessOptions) {
    this.#node = node;
    this.#options = options;
  }

  /** Marks the node as alive. @throws errors of the store and the registry */
  async start(): Promise<void> {
    this.#heartbeatAtMs = this.#options.clock.monotonicMs();
    try {
      await this.#replaceLease();
    } catch (error) {
      // The key that marks the node as alive may have been written despite the error.
      this.#release();
      throw error;
    }
  }

  /** True after `stop`. The lease may keep the node alive for the rest of its TTL. */
  get isEnded(): boolean {
    return this.#ended;
  }

  /** True if a pulse holds the key, which then outlasts a failure longer by the allowances for distance. */
  get isHeld(): boolean {
    return this.#holder !== undefined;
  }

  /** True if an agent with this round trip is distant, and its node would outlive this server for long enough. */
  allowsFor(roundTripMs: number): boolean {
    return roundTripMs > 0 && this.#holder?.allowsFor(roundTripMs) === true;
  }

  get lease(): string | undefined {
    return this.#lease;
  }

  /**
   * Time since the last renewal of the lease, or of the pulse that holds the key. If renewals fail, the node will count
   * as dead although its agent sends heartbeats.
   */
  get sinceRenewalMs(): number {
    return this.#holder?.sinceRenewalMs ?? this.#options.clock.monotonicMs() - this.#renewedAtMs;
  }

  /** Handles a heartbeat of the agent. Never rejects. */
  heartbeat(roundTripMs = 0): void {
    this.#heartbeatAtMs = this.#options.clock.monotonicMs();
    this.#roundTripMs = roundTripMs;
    this.renewIfDue();
  }

  /** Also keeps the node alive while the heartbeat of a distant agent may only be late. Never rejects. */
  renewIfDue(): void {
    if (this.#roundTripMs > 0) this.#holder?.noteAgent(this.#roundTripMs);
    const isDue = this.#options.clock.monotonicMs() - this.#renewedAtMs >= this.#renewEveryMs();
    if (this.#renewal || this.#ended || !(isDue || this.#lacksKey())) return;
    this.#renewal = this.#renew()
      .catch(this.#options.onFailure)
      .finally(() => {
        this.#renewal = undefined;
      });
  }

  /** With `goodbye` the node is dead on return, otherwise some seconds after its last heartbeat. */
  async stop(goodbye: boolean): Promise<void> {
    this.#ended = true;
    await this.#renewal;
    this.#release();
    if (goodbye && this.#lease !== undefined) await this.#options.store.revokeLease(this.#lease);
  }

  #release(): void {
    if (this.#lease !== undefined) this.#holder?.release(this.#lease, this.#heartbeatAtMs, this.#roundTripMs);
  }

  #wantedHolder(): Pulse | undefined {
    const { pulse } = this.#options;
    return pulse?.holdsRecords ? pulse : undefined;
  }

  /** A renewal waits for a heartbeat. With a third of the TTL, it would just miss the third one of an idle agent. */
  #renewEveryMs(): number {
    return this.#holder ? pulseLimits.heldTtlMs / 3 : this.#options.ttlMs * 0.3;
  }

  async #replaceLease(): Promise<void> {
    const { store, clock, ttlMs } = this.#options;
    const holder = this.#wantedHolder();
    const atMs = clock.monotonicMs();
    const { id } = await store.grantLease(holder ? pulseLimits.heldTtlMs : ttlMs);
    this.#release();
    this.#lease = id;
    this.#holder = holder;
    this.#renewedAtMs = atMs;
    await this.#write(id);
  }

  async #write(lease: string): Promise<void> {
    await this.#options.writer.setLive(this.#node, lease, this.#holder?.id, this.#options.awaitsSync?.());
    await this.#options.confirm();
  }

  #lacksKey(): boolean {
    return this.#options.registry.liveness(this.#node)?.lease !== this.#lease;
  }

  async #renew(): Promise<void> {
    const { store, clock } = this.#options;
    if (this.#lease === undefined || this.#holder !== this.#wantedHolder()) return this.#replaceLease();
    const atMs = clock.monotonicMs();
    try {
      await store.keepAlive(this.#lease);
      this.#renewedAtMs = atMs;
      if (this.#lacksKey()) await this.#write(this.#lease);
    } catch (error) {
      if (!isFabricError(error, "STORE_LEASE_NOT_FOUND")) throw error;
      await this.#replaceLease();
    }
  }
}
