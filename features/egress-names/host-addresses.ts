/**
 * The further addresses of the nodes' hosts, such as those of a second link. The node's record has only its underlay, and a
 * name must not admit any other way to the same host.
 *
 * A node publishes them from the fabric's first policy or tenant on: before that, every container could reach them anyway. It
 * reads those of the others from its containers' first lookup on.
 *
 * Cost: one dump of addresses per burst of changes. A host without a further address publishes nothing.
 */
import type { Ip } from "../../base/addr/index.ts";
import { type Clock, pause, waitAtMost } from "../../base/clock/index.ts";
import { forEachEvent } from "../../base/defects/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import type { ControlClient, ViewHandle } from "../../control/index.ts";
import type { Kernel } from "../../kernel/index.ts";
import type { ServiceRecord } from "../../registry/index.ts";
import { furtherAddresses } from "./further-addresses.ts";
import { egressNameLimits } from "./limits.ts";

export interface OwnAddressesOptions {
  readonly node: string;
  readonly kernel: Pick<Kernel, "addresses" | "events">;
  readonly clock: Clock;
  /** Whether every node knows without a record that no name admits this address. */
  readonly isKnown: (ip: Ip) => boolean;
  /** Called when `records` has changed. */
  readonly onChange: () => void;
  readonly onFailure: (error: unknown) => void;
}

export class OwnAddresses {
  readonly #options: OwnAddressesOptions;
  readonly #ending = new AbortController();
  #records: readonly ServiceRecord[] = [];
  #ips: readonly Ip[] = [];

  constructor(options: OwnAddressesOptions) {
    this.#options = options;
  }

  /** Resolves after the first reading, and follows changes until `close`. */
  async follow(): Promise<void> {
    const { kernel, clock, onFailure } = this.#options;
    const { signal } = this.#ending;
    const events = kernel.events(["address"], signal);
    await this.#read();
    forEachEvent("follow the host's addresses", events, async () => {
      await this.#read().catch((error: unknown) => signal.aborted || onFailure(error));
      await pause(clock, egressNameLimits.hostAddressesPauseMs, signal);
    });
  }

  records(): readonly ServiceRecord[] {
    return this.#records;
  }

  get ips(): readonly Ip[] {
    return this.#ips;
  }

  close(): void {
    this.#ending.abort();
  }

  async #read(): Promise<void> {
    const { node, kernel, isKnown, onChange, onFailure } = this.#options;
    const addresses = await kernel.addresses().catch(onFailure);
    if (!addresses || this.#ending.signal.aborted) return;
    // Physical links come first, before a link such as kube-ipvs0 with thousands of addresses.
    const ips = addresses.toSorted((a, b) => a.linkIndex - b.linkIndex).map(({ ip }) => ip);
    const further = [...new Set(ips)]
      .filter((ip) => !isKnown(ip))
      .slice(0, egressNameLimits.hostAddressesMax);
    if (further.join() === this.#ips.join()) return;
    this.#ips = further;
    this.#records = furtherAddresses.records(node, further);
    onChange();
  }
}

export interface FurtherAddressesOptions {
  readonly client: Pick<ControlClient, "subscribe">;
  readonly clock: Clock;
  /** This node's addresses, which count also without a server. */
  readonly own: () => readonly Ip[];
  /** Called when the records of the nodes have changed. */
  readonly onChange: () => void;
}

export class FurtherAddresses {
  readonly #options: FurtherAddressesOptions;
  #view: ViewHandle | undefined;
  #ready: Promise<unknown> | undefined;
  #ips: ReadonlySet<Ip> | undefined;

  constructor(options: FurtherAddressesOptions) {
    this.#options = options;
  }

  /** Subscribes at the first call. Resolves when the records are known, or when the wait for a server has ended. */
  whenKnown(): Promise<unknown> {
    const { client, clock, onChange } = this.#options;
    if (this.#ready) return this.#ready;
    try {
      this.#view = client.subscribe(furtherAddresses.view);
    } catch (error) {
      // At the limit of views, lookups must go on. The next one tries again.
      if (isFabricError(error)) return Promise.resolve();
      throw error;
    }
    const changed = () => {
      this.#ips = undefined;
      onChange();
    };
    this.#view.onChange(changed);
    const ready = this.#view.whenReady().then(changed, () => undefined);
    this.#ready = waitAtMost(clock, egressNameLimits.hostAddressesWaitMs, ready);
    return this.#ready;
  }

  has(ip: Ip): boolean {
    this.#ips ??= new Set([...furtherAddresses.read(this.#view?.items.values() ?? []).values()].flat());
    return this.#ips.has(ip) || this.#options.own().includes(ip);
  }
}
