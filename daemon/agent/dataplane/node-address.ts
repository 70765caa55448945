/**
 * The node's own addresses in the fabric, at most one per address family. They are the source addresses of the host's
 * own packets over VXLAN (see overlay's FabricSelf). They are leases like a container's, with an owner id that no
 * container has, so they are journaled, unique, and kept over restarts. The node allocates them when it first reaches
 * another node by VXLAN, from the oldest networks that may use it. It releases them only with their network or the
 * node's lease.
 *
 * Traffic between containers works without them, so a full pool causes only a warning and a retry.
 */

import { type Family, familyOf, type Ip } from "../../../base/addr/index.ts";
import type { Clock, Timer } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import { tenantOfNetwork } from "../../../base/tenancy/index.ts";
import {
  familiesOf,
  type LeaseOwner,
  type NetworkRecord,
  type NodeIpam,
  nodeOwnerId,
} from "../../../ipam/index.ts";
import { backendOf, vxlanDevice } from "../../../overlay/index.ts";
import type { Log } from "../../process/log.ts";

const owner: LeaseOwner = { containerId: nodeOwnerId, ifname: vxlanDevice };

export function isNodeAddress(lease: { readonly owner: LeaseOwner }): boolean {
  return lease.owner.containerId === owner.containerId;
}

/** Delay after a failed attempt, and how long a network that is being deleted is not used. */
const retryMs = 30_000;
const avoidMs = 300_000;

export interface NodeAddressOptions {
  readonly ipam: Pick<NodeIpam, "allocate" | "release" | "leasesOf" | "fenceStatus" | "remains">;
  readonly networks: () => Iterable<NetworkRecord>;
  /** Returns the tenant to which the node belongs. The servers give it no address in the networks of others. */
  readonly tenant?: () => string | undefined;
  readonly clock: Clock;
  readonly log: Log;
}

export class NodeAddress {
  readonly #options: NodeAddressOptions;
  /** Network → time until which it is not used. */
  readonly #avoided = new Map<string, number>();
  readonly #listeners = new Listeners();
  #isNeeded = false;
  #running: Promise<void> = Promise.resolve();
  #retry: Timer | undefined;

  constructor(options: NodeAddressOptions) {
    this.#options = options;
  }

  /** The addresses in the journal, available even before a server was reached. */
  get addresses(): readonly Ip[] {
    return this.#options.ipam.leasesOf(owner).map(({ ip }) => ip);
  }

  /** Calls the listener when the addresses have changed. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener);
  }

  /** Allocates missing addresses, now and after a change of networks or node lease. */
  setNeeded(isNeeded: boolean): void {
    this.#isNeeded = isNeeded;
    this.reconcile();
  }

  reconcile(): void {
    if (this.#hasRemains())
      detach(
        "update the node's own address",
        this.#run(() => this.#releaseRemains()),
      );
    if (this.#isNeeded && this.#retry === undefined && this.#missing().size > 0)
      detach(
        "update the node's own address",
        this.#run(() => this.#take()),
      );
  }

  /** Releases the address in a network that is being deleted. Resolves when the journal is updated. */
  async leave(network: string): Promise<void> {
    const { clock, ipam } = this.#options;
    this.#avoided.set(network, clock.monotonicMs() + avoidMs);
    await this.#run(async () => {
      if ((await ipam.release(network, owner)).length > 0) this.#listeners.notify();
    });
    this.reconcile();
  }

  /** Resolves when the allocations and releases that have begun are over. */
  settled(): Promise<void> {
    return this.#running;
  }

  stop(): void {
    this.#isNeeded = false;
    this.#retry?.cancel();
  }

  #hasRemains(): boolean {
    return this.#options.ipam.remains().leases.some(isNodeAddress);
  }

  /** A network that is removed by force does not ask the nodes to leave it. */
  async #releaseRemains(): Promise<void> {
    const { ipam } = this.#options;
    const leases = ipam.remains().leases.filter(isNodeAddress);
    for (const { network } of leases) await ipam.release(network, owner);
    if (leases.length > 0) this.#listeners.notify();
  }

  async #take(): Promise<void> {
    const { ipam, log } = this.#options;
    if (ipam.fenceStatus().kind !== "open") return;
    const had = this.addresses.length;
    for (const network of this.#candidates()) {
      const missing = this.#missing();
      const families = familiesOf(network).filter((family) => missing.has(family));
      if (families.length === 0) continue;
      try {
        await ipam.allocate({ network: network.name, owner, families });
      } catch (error) {
        log.warn({ error, network: network.name }, "allocate an address for the node itself; retrying");
        this.#tryLater();
      }
    }
    if (this.addresses.length !== had) this.#listeners.notify();
  }

  /** Returns the address families that a network has but the node lacks. */
  #missing(): Set<Family> {
    const missing = new Set(this.#candidates().flatMap((network) => familiesOf(network)));
    for (const ip of this.addresses) missing.delete(familyOf(ip));
    return missing;
  }

  #candidates(): readonly NetworkRecord[] {
    const nowMs = this.#options.clock.monotonicMs();
    const isAvoided = ({ name }: NetworkRecord) => (this.#avoided.get(name) ?? 0) > nowMs;
    const tenant = this.#options.tenant?.();
    // Tenants reach every address of their own and of shared networks, and must not reach the operator's nodes.
    return [...this.#options.networks()]
      .filter((network) => tenantOfNetwork(network) === tenant && network.policy !== "shared")
      .filter((network) => backendOf(network)?.usesVxlan && !network.deleting && !isAvoided(network))
      .sort((a, b) => a.createdAtMs - b.createdAtMs || (a.name < b.name ? -1 : 1));
  }

  #tryLater(): void {
    this.#retry ??= this.#options.clock.setTimer(retryMs, () => {
      this.#retry = undefined;
      this.reconcile();
    });
  }

  /** Runs one change at a time. */
  #run(work: () => Promise<void>): Promise<void> {
    const turn = this.#running.then(work);
    this.#running = turn.catch((error: unknown) => {
      this.#options.log.warn({ error }, "change the node's own address");
    });
    return turn;
  }
}
