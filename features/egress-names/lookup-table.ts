/**
 * The addresses that DNS gave to containers, with the names that they asked for.
 *
 * A container displaces only its own lookups: at its own limit, or beyond its reserve while the node is at the limit. So
 * the table holds at most `nodeMax`, plus `reserved` per container. Adding and deleting cost a few map look-ups.
 *
 * The displaced lookup is the container's oldest, unless one name has more than a quarter of them. That name then loses its
 * own oldest, so a name that rotates through many addresses does not push the others out.
 */
import type { Ip } from "../../base/addr/index.ts";
import type { LearnedAddress } from "../policy/kernel/filter-input.ts";

/** One address of an answer, for the container's address of the same family. */
export type Lookup<To extends string = Ip> = Omit<LearnedAddress, "destination"> & {
  readonly destination: To;
};

export interface LookupTableLimits {
  readonly containerMax: number;
  readonly nodeMax: number;
  readonly reserved: number;
}

export interface Displaced<To extends string = Ip> {
  readonly lookup: Lookup<To>;
  readonly limit: "container" | "node";
}

interface OfSource<To extends string> {
  /** The oldest first. */
  readonly all: Set<Lookup<To>>;
  /** Destination → name → lookup, the oldest name first. */
  readonly byDestination: Map<To, Map<string, Lookup<To>>>;
  /** The oldest first. */
  readonly byName: Map<string, Set<Lookup<To>>>;
  /** The lookups of the name that had the most when it last grew. */
  busiest?: ReadonlySet<Lookup<To>>;
}

const busyShare = 0.25;

export class LookupTable<To extends string = Ip> {
  readonly #limits: LookupTableLimits;
  readonly #sources = new Map<Ip, OfSource<To>>();
  #size = 0;

  constructor(limits: LookupTableLimits) {
    this.#limits = limits;
  }

  get size(): number {
    return this.#size;
  }

  get({ source, destination, name }: Omit<Lookup<To>, "expiresAtMs">): Lookup<To> | undefined {
    return this.#sources.get(source)?.byDestination.get(destination)?.get(name);
  }

  /** Returns the lookups of a container that gave it this address, the newest first. */
  between(source: Ip, destination: To): readonly Lookup<To>[] {
    return [...(this.#sources.get(source)?.byDestination.get(destination)?.values() ?? [])].reverse();
  }

  /** Returns the lookups of a container, the oldest first. */
  of(source: Ip): readonly Lookup<To>[] {
    return [...(this.#sources.get(source)?.all ?? [])];
  }

  /** Returns the lookups of a container for one name. */
  named(source: Ip, name: string): readonly Lookup<To>[] {
    return [...(this.#sources.get(source)?.byName.get(name) ?? [])];
  }

  *[Symbol.iterator](): Generator<Lookup<To>> {
    for (const { all } of this.#sources.values()) yield* all;
  }

  /** Adds or renews a lookup, which becomes the newest of its container. */
  put(lookup: Lookup<To>): Displaced<To> | undefined {
    const { source, destination, name } = lookup;
    const displaced = this.delete(lookup) ? undefined : this.#makeRoom(source);
    const own: OfSource<To> = this.#sources.get(source) ?? {
      all: new Set(),
      byDestination: new Map(),
      byName: new Map(),
    };
    const names = own.byDestination.get(destination) ?? new Map<string, Lookup<To>>();
    const ofName = own.byName.get(name) ?? new Set<Lookup<To>>();
    own.all.add(lookup);
    own.byName.set(name, ofName.add(lookup));
    if (ofName.size > (own.busiest?.size ?? 0)) own.busiest = ofName;
    own.byDestination.set(destination, names.set(name, lookup));
    this.#sources.set(source, own);
    this.#size++;
    return displaced;
  }

  /** Returns false if the table has no such lookup. */
  delete({ source, destination, name }: Lookup<To>): boolean {
    const own = this.#sources.get(source);
    const names = own?.byDestination.get(destination);
    const lookup = names?.get(name);
    if (!own || !names || !lookup) return false;
    own.all.delete(lookup);
    names.delete(name);
    const ofName = own.byName.get(name);
    ofName?.delete(lookup);
    if (ofName?.size === 0) own.byName.delete(name);
    if (names.size === 0) own.byDestination.delete(destination);
    if (own.all.size === 0) this.#sources.delete(source);
    this.#size--;
    return true;
  }

  /** Deletes the lookups of a container, and returns them. */
  forget(source: Ip): readonly Lookup<To>[] {
    const lookups = this.of(source);
    this.#sources.delete(source);
    this.#size -= lookups.length;
    return lookups;
  }

  #makeRoom(source: Ip): Displaced<To> | undefined {
    const { containerMax, nodeMax, reserved } = this.#limits;
    const { all: own, busiest } = this.#sources.get(source) ?? {};
    const isBusy = own && busiest && busiest.size > Math.max(1, own.size * busyShare);
    const [lookup] = (isBusy ? busiest : own) ?? [];
    if (!own || !lookup) return undefined;
    const isOwnFull = own.size >= containerMax;
    if (!isOwnFull && (this.#size < nodeMax || own.size < reserved)) return undefined;
    this.delete(lookup);
    return { lookup, limit: isOwnFull ? "container" : "node" };
  }
}
