/** Runs address-conflict.ts on the link that has the node's IPv4 address, and follows that address when it changes. */
import { familyOf, type Ip, type Mac } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import type { Kernel, LanPort } from "../../../kernel/index.ts";
import type { FabricView } from "../dataplane/fabric-view.ts";
import { AddressConflict } from "./address-conflict.ts";

export interface ConflictWatchOptions {
  readonly kernel: Kernel;
  readonly clock: Clock;
  readonly node: string;
  readonly underlay: () => readonly Ip[];
  readonly view: () => FabricView;
}

interface Place {
  readonly address: Ip;
  readonly linkIndex: number;
  readonly mac: Mac;
}

/** Interval at which the watch looks for the link again. */
const placeCheckMs = 60_000;

export class ConflictWatch {
  readonly #options: ConflictWatchOptions;
  #open: (Place & { readonly port: LanPort; readonly watch: AddressConflict }) | undefined;
  #checked: { readonly address: Ip | undefined; readonly atMs: number } | undefined;
  #ownMacs: ReadonlySet<Mac> = new Set();
  #isClosed = false;

  constructor(options: ConflictWatchOptions) {
    this.#options = options;
  }

  /** @throws KERNEL_REFUSED, for example on a link that is down */
  async turn(): Promise<void> {
    const { clock, underlay, view } = this.#options;
    const address = underlay().find((ip) => familyOf(ip) === 4);
    const checked = this.#checked;
    if (!checked || checked.address !== address || clock.monotonicMs() - checked.atMs > placeCheckMs)
      await this.#follow(address);
    let isSuspect = false;
    const isOwn = (mac: Mac) => {
      isSuspect ||= !this.#ownMacs.has(mac);
      return this.#ownMacs.has(mac);
    };
    this.#open?.watch.turn({ nowMs: clock.monotonicMs(), nodeCount: view().nodes.size, isOwn });
    // The host may have a new link, or have given the address up.
    if (isSuspect && this.#open?.watch.conflicts.length === 0) await this.#follow(address);
  }

  /** Addresses that no node has are not the fabric's concern. */
  findings(): Problem[] {
    const { node: self, view } = this.#options;
    const ownerOf = (address: Ip) =>
      address === this.#open?.address
        ? self
        : view()
            .nodes.values()
            .find(({ fabric }) => fabric?.underlay.includes(address))?.name;
    return (this.#open?.watch.conflicts ?? []).flatMap(({ address, mac }) => {
      const node = ownerOf(address);
      return node === undefined
        ? []
        : { code: "address-taken", subject: node, facts: { mac, address, node } };
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#open?.port.close();
  }

  async #follow(address: Ip | undefined): Promise<void> {
    const { kernel, clock } = this.#options;
    this.#checked = { address, atMs: clock.monotonicMs() };
    const [links, addresses] = await Promise.all([kernel.links(), kernel.addresses()]);
    this.#ownMacs = new Set(links.flatMap(({ mac }) => mac ?? []));
    const linkIndex = addresses.find(({ ip }) => ip === address)?.linkIndex;
    const mac = links.find(({ index, name }) => index === linkIndex && name !== "lo")?.mac;
    const open = this.#open;
    if (this.#isClosed || (open?.address === address && open?.linkIndex === linkIndex && open?.mac === mac))
      return;
    open?.port.close();
    this.#open = undefined;
    if (!address || linkIndex === undefined || !mac) return;
    const port = kernel.openLanPort?.({ linkIndex, mac, family: 4 });
    this.#open = port && { address, linkIndex, mac, port, watch: new AddressConflict(port, address) };
  }
}
