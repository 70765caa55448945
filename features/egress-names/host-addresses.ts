/**
 * The further addresses of the nodes' hosts, such as those of a second link. The node's record has only its underlay, and a
 * name must not admit any other way to the same host.
 *
 * A node publishes them as the tags of one internal record, so they pass servers of any release and end with the node. It
 * does so from the fabric's first policy or tenant on: before that, every container could reach them anyway. A node reads the
 * records from its containers' first lookup on. A record can only close addresses, so it needs no proof.
 *
 * Cost: one dump of addresses per burst of changes. A host without a further address publishes nothing.
 */
import { type Ip, isIp, parseIp } from "../../base/addr/index.ts";
import { type Clock, pause, waitAtMost } from "../../base/clock/index.ts";
import { forEachEvent } from "../../base/defects/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import type { ControlClient, ServiceViewItem, ViewHandle } from "../../control/index.ts";
import type { Kernel } from "../../kernel/index.ts";
import { containerNameKind, isInternal, type ServiceRecord } from "../../registry/index.ts";
import { egressNameLimits } from "./limits.ts";

/** Its dot keeps it apart from names that DNS can query. */
export const hostsService = "addresses.hosts";
/** Earlier releases, too, refuse this prefix to their clients. */
const recordId = "heddle-released:host-addresses";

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

  close(): void {
    this.#ending.abort();
  }

  async #read(): Promise<void> {
    const { node, kernel, isKnown, onChange, onFailure } = this.#options;
    const addresses = await kernel.addresses().catch(onFailure);
    if (!addresses || this.#ending.signal.aborted) return;
    // Physical links come first, before a link such as kube-ipvs0 with thousands of addresses.
    const ips = addresses.toSorted((a, b) => a.linkIndex - b.linkIndex).map(({ ip }) => ip);
    const tags = [...new Set(ips)].filter((ip) => !isKnown(ip)).slice(0, egressNameLimits.hostAddressesMax);
    if (tags.join() === (this.#records[0]?.tags.join() ?? "")) return;
    this.#records = tags.length > 0 ? [recordOf(node, tags)] : [];
    onChange();
  }
}

function recordOf(node: string, tags: readonly Ip[]): ServiceRecord {
  return {
    node,
    id: recordId,
    name: hostsService,
    kind: containerNameKind,
    tags,
    address: "",
    port: 0,
    meta: {},
    weights: { passing: 1, warning: 1 },
    enableTagOverride: false,
    taggedAddresses: {},
  };
}

export interface HostAddressesOptions {
  readonly client: Pick<ControlClient, "subscribe">;
  readonly clock: Clock;
  /** This node's records, which count also without a server. */
  readonly own: () => readonly ServiceRecord[];
  /** Called when the records of the nodes have changed. */
  readonly onChange: () => void;
}

export class HostAddresses {
  readonly #options: HostAddressesOptions;
  #view: ViewHandle | undefined;
  #ready: Promise<unknown> | undefined;
  #ips: ReadonlySet<Ip> | undefined;

  constructor(options: HostAddressesOptions) {
    this.#options = options;
  }

  /** Subscribes at the first call. Resolves when the records are known, or when the wait for a server has ended. */
  whenKnown(): Promise<unknown> {
    const { client, clock, onChange } = this.#options;
    if (this.#ready) return this.#ready;
    try {
      this.#view = client.subscribe(`service/${hostsService}`);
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
    this.#ips ??= new Set(
      ([...(this.#view?.items.values() ?? [])] as ServiceViewItem[])
        .flatMap(({ service }) => (isInternal(service) ? service.tags : []))
        .flatMap((tag) => (isIp(tag) ? parseIp(tag) : [])),
    );
    return this.#ips.has(ip) || this.#options.own().some(({ tags }) => tags.includes(ip));
  }
}
