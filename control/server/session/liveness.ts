/**
 * A node is alive while the key `live/<node>` exists, which is while its lease is renewed. The agent's heartbeats renew
 * the lease, not a timer of the server, so a server with a dead agent lets it expire.
 *
 * A broken stream leaves the key to its TTL, because the agent usually reconnects within a second. A goodbye deletes it
 * immediately. Each session has its own lease, and moves the key to it.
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
import type { RegistryReads, RegistryWrites } from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";

export interface LivenessOptions {
  readonly store: Pick<Store, "grantLease" | "keepAlive" | "revokeLease">;
  readonly writer: Pick<RegistryWrites, "setLive">;
  readonly registry: Pick<RegistryReads, "liveness">;
  readonly clock: Clock;
  readonly ttlMs: number;
  /** Checks that the node lease is still valid; called after each write of the key. @throws IPAM_STALE_EPOCH */
  readonly confirm: () => Promise<void>;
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
  #renewedAtMs = 0;
  /** Cleared when it has settled, so that it does not reach V8's old generation. */
  #renewal: Promise<void> | undefined;
  #ended = false;

  constructor(node: string, options: LivenessOptions) {
    this.#node = node;
    this.#options = options;
  }

  /** Marks the node as alive. @throws errors of the store and the registry */
  async start(): Promise<void> {
    const { store, writer, clock, ttlMs } = this.#options;
    this.#renewedAtMs = clock.monotonicMs();
    const lease = await store.grantLease(ttlMs);
    this.#lease = lease.id;
    await this.#write(writer, lease.id);
  }

  /** True after `stop`. The lease may keep the node alive for the rest of its TTL. */
  get isEnded(): boolean {
    return this.#ended;
  }

  get lease(): string | undefined {
    return this.#lease;
  }

  /**
   * Time since the last lease renewal. If renewals fail, the node will count as dead although its agent sends
   * heartbeats.
   */
  get sinceRenewalMs(): number {
    return this.#options.clock.monotonicMs() - this.#renewedAtMs;
  }

  /** Handles a heartbeat of the agent. Never rejects. */
  heartbeat(): void {
    const { clock, ttlMs } = this.#options;
    const isDue = clock.monotonicMs() - this.#renewedAtMs >= ttlMs / 3;
    if (this.#renewal || this.#ended || !(isDue || this.#lacksKey())) return;
    this.#renewal = this.#renew()
      .catch(this.#options.onFailure)
      .finally(() => {
        this.#renewal = undefined;
      });
  }

  /** With `goodbye` the node is dead on return, otherwise when its lease expires. */
  async stop(goodbye: boolean): Promise<void> {
    this.#ended = true;
    await this.#renewal;
    if (goodbye && this.#lease !== undefined) await this.#options.store.revokeLease(this.#lease);
  }

  async #write(writer: LivenessOptions["writer"], lease: string): Promise<void> {
    await writer.setLive(this.#node, lease);
    await this.#options.confirm();
  }

  #lacksKey(): boolean {
    return this.#options.registry.liveness(this.#node)?.lease !== this.#lease;
  }

  async #renew(): Promise<void> {
    const { store, clock, writer, registry } = this.#options;
    const atMs = clock.monotonicMs();
    try {
      if (this.#lease === undefined) return;
      await store.keepAlive(this.#lease);
      this.#renewedAtMs = atMs;
      if (registry.liveness(this.#node)?.lease !== this.#lease) await this.#write(writer, this.#lease);
    } catch (error) {
      if (!isFabricError(error, "STORE_LEASE_NOT_FOUND")) throw error;
      await this.start();
    }
  }
}
