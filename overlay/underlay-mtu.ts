/**
 * Reads the MTU of the underlay for a new endpoint, at a cost that does not depend on the endpoints already there.
 * Only the names of the underlay's links are remembered, so a changed MTU applies at once. All links are listed again
 * when those no longer have the node's addresses.
 */
import type { Kernel } from "../kernel/index.ts";
import type { FabricSelf } from "./desired.ts";
import { type Tables, underlayLinks, underlayMtu } from "./underlay.ts";

export class UnderlayMtu {
  readonly #kernel: Kernel;
  #names: readonly string[] = [];

  constructor(kernel: Kernel) {
    this.#kernel = kernel;
  }

  async read(self: FabricSelf): Promise<number> {
    const known = await this.#readKnown();
    if (self.underlay.every((own) => known.addresses.some(({ ip }) => ip === own)))
      return underlayMtu(self, known);
    const [addresses, links] = await Promise.all([this.#kernel.addresses(), this.#kernel.links()]);
    this.#names = underlayLinks(self, { addresses, links }).map(({ name }) => name);
    return underlayMtu(self, { addresses, links });
  }

  async #readKnown(): Promise<Tables> {
    const found = await Promise.all(this.#names.map((name) => this.#kernel.link(name)));
    const links = found.filter((link) => link !== undefined);
    const addresses = await Promise.all(links.map(({ index }) => this.#kernel.addresses(index)));
    return { links, addresses: addresses.flat() };
  }
}
