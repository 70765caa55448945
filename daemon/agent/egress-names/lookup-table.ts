/**
 * The addresses that DNS gave to containers, with the names that they asked for.
 *
 * A container displaces only its own lookups: at its own limit, or beyond its reserve while the node is at the limit. So
 * the table holds at most `nodeMax`, plus `reserved` per container. Adding and deleting cost a few map look-ups.
 */
import type { Ip } from "../../../base/addr/index.ts";
import type { LearnedAddress } from "../../../overlay/index.ts";

/** One address of an answer, for the container's address of the same family. */
export type Lookup = LearnedAddress;

export interface LookupTableLimits {
  readonly containerMax: number;
  readonly nodeMax: number;
  readonly reserved: number;
}

export interface Displaced {
  readonly lookup: Lookup;
  readonly limit: "container" | "node";
}

interface OfSource {
  /** The oldest first. */
  readonly all: Set<Lookup>;
  /** Destination → name → lookup, the oldest name first. */
  readonly byDestination: Map<Ip, Map<string, Lookup>>;
}

export class LookupTable {
  readonly #limits: LookupTableLimits;
  readonly #sources = new Map<Ip, OfSource>();
  #size = 0;

  constructor(limits: LookupTableLimits) {
    this.#limits = limits;
  }

  get size(): number {
    return this.#size;
  }

  get({ source, destination, name }: Omit<Lookup, "expiresAtMs">): Lookup | undefined {
    return this.#sources.get(source)?.byDestination.get(destination)?.get(name);
  }

  /** Returns the lookups of a container that gave it this address, the newest first. */
  between(source: Ip, destination: Ip): readonly Lookup[] {
    return [...(this.#sources.get(source)?.byDestination.get(destination)?.values() ?? [])].reverse();
  }

  /** Returns the lookups of a container, the oldest first. */
  of(source: Ip): readonly Lookup[] {
    return [...(this.#sources.get(source)?.all ?? [])];
  }

  *[Symbol.iterator](): Generator<Lookup> {
    for (const { all } of this.#sources.values()) yield* all;
  }

  /** Adds or renews a lookup, which becomes the newest of its container. */
  put(lookup: Lookup): Displaced | undefined {
    const { source, destination, name } = lookup;
    const displaced = this.delete(lookup) ? undefined : this.#makeRoom(source);
    const own: OfSource = this.#sources.get(source) ?? { all: new Set(), byDestination: new Map() };
    const names = own.byDestination.get(destination) ?? new Map<string, Lookup>();
    own.all.add(lookup);
    own.byDestination.set(destination, names.set(name, lookup));
    this.#sources.set(source, own);
    this.#size++;
    return displaced;
  }

  /** Returns false if the table has no such lookup. */
  delete({ source, destination, name }: Lookup): boolean {
    const own = this.#sources.get(source);
    const names = own?.byDestination.get(destination);
    const lookup = names?.get(name);
    if (!own || !names || !lookup) return false;
    own.all.delete(lookup);
    names.delete(name);
    if (names.size === 0) own.byDestination.delete(destination);
    if (own.all.size === 0) this.#sources.delete(source);
    this.#size--;
    return true;
  }

  /** Deletes the lookups of a container, and returns them. */
  forget(source: Ip): readonly Lookup[] {
    const lookups = this.of(source);
    this.#sources.delete(source);
    this.#size -= lookups.length;
    return lookups;
  }

  #makeRoom(source: Ip): Displaced | undefined {
    const { containerMax, nodeMax, reserved } = this.#limits;
    const own = this.#sources.get(source)?.all;
    const [lookup] = own ?? [];
    if (!own || !lookup) return undefined;
    const isOwnFull = own.size >= containerMax;
    if (!isOwnFull && (this.#size < nodeMax || own.size < reserved)) return undefined;
    this.delete(lookup);
    return { lookup, limit: isOwnFull ? "container" : "node" };
  }
}
