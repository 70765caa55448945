/**
 * The addresses of one host name. A resolver may take longer than a request is allowed to, for example 5 s if the first
 * name server is silent. So only the first request waits for it, outside of its time limit. Each later connection uses the
 * previous answer, and asks for the next one.
 */
import type { LookupAddress } from "node:dns";
import { lookup } from "node:dns/promises";
import type { LookupFunction } from "node:net";

export class NameCache {
  readonly #host: string;
  #addresses: LookupAddress[] = [];
  #resolving: Promise<void> | undefined;

  constructor(host: string) {
    this.#host = host;
  }

  /** Resolves when the name has an address. @throws the resolver's error */
  async known(): Promise<void> {
    if (this.#addresses.length === 0) await this.#refresh();
  }

  /** For the sockets of an HTTP agent, after `known`. */
  readonly lookup: LookupFunction = (_host, { all }, callback) => {
    this.#refresh().catch(() => undefined);
    const [{ address, family } = { address: "", family: 0 }] = this.#addresses;
    process.nextTick(callback, null, all ? this.#addresses : address, family);
  };

  #refresh(): Promise<void> {
    this.#resolving ??= lookup(this.#host, { all: true })
      .then((addresses) => {
        this.#addresses = addresses;
      })
      .finally(() => {
        this.#resolving = undefined;
      });
    return this.#resolving;
  }
}
