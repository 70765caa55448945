/**
 * The containers that lost an interface while they ran, because the node no longer held the lease of its address. Their
 * runtime does not notice that, so an operator must be told.
 *
 * An entry lasts until the runtime attaches or detaches the interface, its namespace is gone, or the host reboots. It is
 * journalled before the interface goes: otherwise a restarted agent would register the container again, at an address
 * that may be another container's by then. If the disk refuses the write, the entry is only in memory.
 */
import { existsSync } from "node:fs";
import { detach } from "../../base/defects/index.ts";
import { Listeners } from "../../base/listeners/index.ts";
import { hostInterfaceName } from "../../overlay/index.ts";
import { parseRecord, putRecord, type Store, type Write } from "../../store/index.ts";
import { type EndpointRef, showEndpoint } from "./endpoint.ts";
import type { EndpointServiceOptions } from "./options.ts";

const prefix = "cut-off/";

interface Entry {
  readonly name: string;
  readonly netns: string | undefined;
  readonly bootId: string;
  readonly network?: string;
  readonly atMs?: number;
}

export class CutOffEndpoints {
  /** By host interface. */
  readonly #lost = new Map<string, Entry>();
  readonly #store: Store;
  readonly #bootId: string;
  readonly #netnsExists: (path: string) => boolean;
  readonly #listeners = new Listeners<[EndpointRef]>();

  private constructor({ store, bootId = "", netnsExists = existsSync }: EndpointServiceOptions) {
    this.#store = store;
    this.#bootId = bootId;
    this.#netnsExists = netnsExists;
  }

  static async open(options: EndpointServiceOptions): Promise<CutOffEndpoints> {
    const cutOff = new CutOffEndpoints(options);
    for (const { key, value } of (await options.store.range(prefix)).items) {
      const entry = parseRecord<Entry>({ value });
      if (entry.bootId === cutOff.#bootId) cutOff.#lost.set(key.slice(prefix.length), entry);
      else await cutOff.#write({ op: "delete", key });
    }
    return cutOff;
  }

  /** @param netns unknown after a lost journal */
  async add(
    hostIfname: string,
    { containerId, ifname }: EndpointRef,
    netns?: string,
    lost?: Pick<Entry, "network" | "atMs">,
  ): Promise<void> {
    if (!this.#mayRun(netns)) return;
    const ref = { containerId, ifname };
    const entry = { name: showEndpoint(ref), netns, bootId: this.#bootId, ...lost };
    this.#lost.set(hostIfname, entry);
    this.#listeners.notify(ref);
    await this.#write(putRecord(prefix + hostIfname, entry));
  }

  /** Returns a function that unsubscribes. */
  onAdded(listener: (ref: EndpointRef) => void): () => void {
    return this.#listeners.add(listener);
  }

  has({ containerId, ifname }: EndpointRef): boolean {
    return this.#lost.size > 0 && this.#lost.has(hostInterfaceName(containerId, ifname));
  }

  async delete({ containerId, ifname }: EndpointRef): Promise<void> {
    if (this.#lost.size > 0) await this.#forget(hostInterfaceName(containerId, ifname));
  }

  names(): string[] {
    return this.list().map(({ name }) => name);
  }

  list(): Entry[] {
    for (const [key, { netns }] of this.#lost)
      if (!this.#mayRun(netns)) detach("forget a disconnected container", this.#forget(key));
    return [...this.#lost.values()];
  }

  async #forget(hostIfname: string): Promise<void> {
    if (this.#lost.delete(hostIfname)) await this.#write({ op: "delete", key: prefix + hostIfname });
  }

  /** The row `journal` reports a disk that refuses writes. */
  async #write(write: Write): Promise<void> {
    await this.#store.txn({ success: [write] }).catch(() => undefined);
  }

  #mayRun(netns: string | undefined): boolean {
    return netns === undefined || this.#netnsExists(netns);
  }
}
