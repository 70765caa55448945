/**
 * The containers that lost an interface while they ran, because the node no longer held the lease of its address. Their
 * runtime does not notice that, so an operator must be told.
 *
 * Kept in memory, until the runtime attaches or detaches the interface, or its namespace is gone.
 */
import { existsSync } from "node:fs";
import { Listeners } from "../../base/listeners/index.ts";
import { hostInterfaceName } from "../../overlay/index.ts";
import { type EndpointRef, showEndpoint } from "./endpoint.ts";
import type { EndpointServiceOptions } from "./options.ts";

export class CutOffEndpoints {
  /** By host interface. */
  readonly #lost = new Map<string, { readonly name: string; readonly netns: string | undefined }>();
  readonly #netnsExists: (path: string) => boolean;
  readonly #listeners = new Listeners<[EndpointRef]>();

  constructor({ netnsExists = existsSync }: EndpointServiceOptions) {
    this.#netnsExists = netnsExists;
  }

  /** @param netns unknown after a lost journal */
  add(hostIfname: string, { containerId, ifname }: EndpointRef, netns?: string): void {
    if (!this.#mayRun(netns)) return;
    const ref = { containerId, ifname };
    this.#lost.set(hostIfname, { name: showEndpoint(ref), netns });
    this.#listeners.notify(ref);
  }

  /** Returns a function that unsubscribes. */
  onAdded(listener: (ref: EndpointRef) => void): () => void {
    return this.#listeners.add(listener);
  }

  has({ containerId, ifname }: EndpointRef): boolean {
    return this.#lost.size > 0 && this.#lost.has(hostInterfaceName(containerId, ifname));
  }

  delete({ containerId, ifname }: EndpointRef): void {
    if (this.#lost.size > 0) this.#lost.delete(hostInterfaceName(containerId, ifname));
  }

  names(): string[] {
    for (const [key, { netns }] of this.#lost) if (!this.#mayRun(netns)) this.#lost.delete(key);
    return [...this.#lost.values()].map(({ name }) => name);
  }

  #mayRun(netns: string | undefined): boolean {
    return netns === undefined || this.#netnsExists(netns);
  }
}
