/**
 * A limit that clients share (max-min fairness). Below the limit nobody is refused, so a lone client may use all of it.
 * At the limit, a client gets a place only if another one holds at least two more:
 *
 * - A place that lasts, such as a blocking query, is taken from the largest client, which loses its oldest one.
 * - Work that ends soon cannot be taken back, so the smaller client gets a spare place beyond the limit. The largest client
 *   is refused until the total is below the limit again. No client takes more than half of the spare places that it finds.
 *
 * Always holds: at most `max + spare` places are taken.
 *
 * Cost: two look-ups per place. At the limit, also one pass over the clients, unless the caller holds most places.
 */
export interface SharesOptions<Item> {
  readonly max: number;
  /** Places beyond `max`. Default: none with `displace`, otherwise half of `max`. */
  readonly spare?: number;
  /** Ends an item that has lost its place. */
  readonly displace?: (item: Item) => void;
  /** Called when a client that holds places is refused or loses one. */
  readonly onLimited?: ((client: string) => void) | undefined;
}

interface Holder<Item> {
  readonly client: string;
  places: number;
  /** The places that can be displaced, the oldest first. */
  items: Set<Item> | undefined;
}

export class Shares<Item = never> {
  readonly #options: SharesOptions<Item>;
  readonly #ceiling: number;
  readonly #holders = new Map<string, Holder<Item>>();
  /** Spare places by client, while the total is above the limit. */
  readonly #borrowed = new Map<string, number>();
  #size = 0;

  constructor(options: SharesOptions<Item>) {
    const { max, displace, spare = displace ? 0 : Math.ceil(max / 2) } = options;
    this.#options = options;
    this.#ceiling = max + spare;
  }

  get size(): number {
    return this.#size;
  }

  /**
   * Returns false if the client is refused. Otherwise the caller must call `leave` with the same client and item.
   * @param item makes the place one that can be displaced
   * @param isUrgent lets even the largest client take a spare place
   */
  enter(client: string, item?: Item, isUrgent = false): boolean {
    if (this.#size >= this.#options.max && !this.#makeRoom(client, isUrgent)) {
      if (this.#holders.has(client)) this.#options.onLimited?.(client);
      return false;
    }
    const holder = this.#holders.get(client) ?? { client, places: 0, items: undefined };
    if (holder.places++ === 0) this.#holders.set(client, holder);
    if (item !== undefined) holder.items = (holder.items ?? new Set<Item>()).add(item);
    this.#size++;
    return true;
  }

  /** Returns false, and does nothing, for an item that has left or was displaced. */
  leave(client: string, item?: Item): boolean {
    const holder = this.#holders.get(client);
    if (!holder || (item !== undefined && !holder.items?.delete(item))) return false;
    if (--holder.places === 0) this.#holders.delete(client);
    this.#size--;
    if (this.#borrowed.size === 0) return true;
    const borrowed = this.#borrowed.get(client) ?? 0;
    if (this.#size <= this.#options.max) this.#borrowed.clear();
    else if (borrowed > 1) this.#borrowed.set(client, borrowed - 1);
    else this.#borrowed.delete(client);
    return true;
  }

  #makeRoom(client: string, isUrgent: boolean): boolean {
    if (isUrgent && this.#borrow(client)) return true;
    const largest = this.#largestAbove((this.#holders.get(client)?.places ?? 0) + 1);
    if (!largest) return false;
    const [oldest] = largest.items ?? [];
    if (oldest === undefined) return this.#borrow(client);
    this.leave(largest.client, oldest);
    this.#options.onLimited?.(largest.client);
    this.#options.displace?.(oldest);
    return true;
  }

  #borrow(client: string): boolean {
    const borrowed = this.#borrowed.get(client) ?? 0;
    if (borrowed >= this.#ceiling - this.#size) return false;
    this.#borrowed.set(client, borrowed + 1);
    return true;
  }

  #largestAbove(places: number): Holder<Item> | undefined {
    if (places * 2 > this.#size) return undefined;
    let largest: Holder<Item> | undefined;
    for (const holder of this.#holders.values())
      if (holder.places > (largest?.places ?? places)) largest = holder;
    return largest;
  }
}
