/**
 * The containers that lost an interface while they ran, because the node no longer held the lease of its address. Their
 * runtime does not notice that, so an operator must be told.
 *
 * Kept in memory, until the runtime attaches or detaches the interface, or its namespace is gone.
 */
import { existsSync } from "node:fs";
import { hostInterfaceName } from "../../overlay/index.ts";
import { type EndpointRef, showEndpoint } from "./endpoint.ts";
import type { EndpointServiceOptions } from "./options.ts";

export class CutOffEndpoints {
  /** By host interface. */
  readonly #lost = new Map<string, { readonly name: string; readonly netns: string | undefined }>();
  readonly #netnsExists: (path: string) => boolean;
  readonly #onCutOff: EndpointServiceOptions["onCutOff"];

  constructor({ netnsExists = existsSync, onCutOff }: EndpointServiceOptions) {
    this.#netnsExists = netnsExists;
    this.#onCutOff = onCutOff;
  }

  /** @param netns unknown after a lost journal */
  add(hostIfname: string, ref: EndpointRef, netns?: string): void {
    if (!this.#mayRun(netns)) return;
    const name = showEndpoint(ref);
    this.#lost.set(hostIfname, { name, netns });
    this.#onCutOff?.(name);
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
