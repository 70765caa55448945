/**
 * The elements of the sets `names4` and `names6`: which source may reach which learned address, by the number of a rule's
 * selection. The agent decides what it knows and for how long. This class remembers what the kernel was sent, and returns
 * the difference. The kernel removes an expired element itself, without a notification.
 *
 * Cost: one match per address and rule by name of its source. A pass reads only the sources whose rules have changed.
 */
import { type Family, familyOf, type Ip, ipToBytes } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import type { TimedElement } from "../../../kernel/index.ts";
import { matchesDomainName } from "../../../policy/index.ts";
import type { FilterInput, LearnedAddress } from "./filter-input.ts";
import type { FilterTable, NameSelection } from "./filter-table.ts";

/** An element outlasts its address by this share, so that a frequent name does not cost a transaction per answer. */
const spareShare = 0.1;

const key4Bytes = 12;

interface Source {
  selections: readonly NameSelection[];
  /** Monotonic time until which the kernel has each element. */
  readonly elements: Map<string, number>;
}

/** Milliseconds from now, by element; 0 removes an element. */
export type Lifetimes = Map<string, number>;

export interface LearnedChanges {
  readonly additions: Lifetimes;
  readonly removals: Lifetimes;
}

export class LearnedSets {
  readonly #clock: Clock;
  readonly #sources = new Map<Ip, Source>();
  #learned: FilterInput["learned"];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether a rule by name applies to this address. */
  has(source: Ip): boolean {
    return this.#sources.has(source);
  }

  /** Returns the changes for a new table. `isEmpty`: the kernel's sets are being recreated or flushed. */
  follow(named: FilterTable["named"], learned: FilterInput["learned"], isEmpty: boolean): LearnedChanges {
    this.#learned = learned;
    if (isEmpty) this.#sources.clear();
    const changed = [...this.#sources.keys()].filter((ip) => !named.has(ip));
    for (const source of changed.map((ip) => this.#source(ip))) source.selections = [];
    for (const [ip, selections] of named) {
      const source = this.#source(ip);
      if (isSame(source.selections, selections)) continue;
      source.selections = selections;
      changed.push(ip);
    }
    return this.reread(changed);
  }

  /** Returns the changes that make the elements of these sources equal to what the agent knows. */
  reread(ips: readonly Ip[]): LearnedChanges {
    const additions: Lifetimes = new Map();
    const removals: Lifetimes = new Map();
    for (const ip of ips) {
      const source = this.#sources.get(ip);
      if (!source) continue;
      const wanted = this.#wanted(source, ip, this.#learned?.(ip) ?? []);
      for (const element of source.elements.keys())
        if (!wanted.has(element) && source.elements.delete(element)) removals.set(element, 0);
      this.#extend(source, wanted, additions);
      if (source.selections.length === 0) this.#sources.delete(ip);
    }
    return { additions, removals };
  }

  /** Returns the elements to add or renew for these addresses; none if they last long enough. */
  add(addresses: readonly LearnedAddress[]): Lifetimes {
    const additions: Lifetimes = new Map();
    for (const [ip, own] of Map.groupBy(addresses, ({ source }) => source)) {
      const source = this.#sources.get(ip);
      if (!source) continue;
      const known = source.elements.size;
      this.#extend(source, this.#wanted(source, ip, own), additions);
      if (source.elements.size > known) this.#dropExpired(source);
    }
    return additions;
  }

  #source(ip: Ip): Source {
    const source = this.#sources.get(ip) ?? { selections: [], elements: new Map() };
    this.#sources.set(ip, source);
    return source;
  }

  #wanted({ selections }: Source, ip: Ip, addresses: Iterable<LearnedAddress>): Lifetimes {
    const wanted: Lifetimes = new Map();
    const nowMs = this.#clock.wallMs();
    for (const { destination, name, expiresAtMs } of addresses) {
      if (familyOf(destination) !== familyOf(ip)) continue;
      for (const { number, patterns } of selections) {
        if (!patterns.some((pattern) => matchesDomainName(pattern, name))) continue;
        const element = `${ip} . ${destination} . ${number}`;
        if (expiresAtMs - nowMs > (wanted.get(element) ?? 0)) wanted.set(element, expiresAtMs - nowMs);
      }
    }
    return wanted;
  }

  #extend({ elements }: Source, wanted: Lifetimes, additions: Lifetimes): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [element, lifetimeMs] of wanted) {
      if ((elements.get(element) ?? 0) >= nowMs + lifetimeMs) continue;
      const timeoutMs = Math.ceil((lifetimeMs * (1 + spareShare)) / 1000) * 1000;
      elements.set(element, nowMs + timeoutMs);
      additions.set(element, timeoutMs);
    }
  }

  #dropExpired({ elements }: Source): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [element, untilMs] of elements) if (untilMs < nowMs) elements.delete(element);
  }
}

/** Returns the elements as the kernel stores them, by family. */
export function timedElements(lifetimes: Lifetimes): ReadonlyMap<Family, readonly TimedElement[]> {
  const elements = [...lifetimes].map(([element, timeoutMs]) => ({ key: keyOf(element), timeoutMs }));
  return Map.groupBy(elements, ({ key }) => (key.length === key4Bytes ? 4 : 6));
}

/** Encodes `SOURCE . DESTINATION . NUMBER`. */
function keyOf(element: string): Uint8Array {
  const [source, destination, number] = element.split(" . ") as [Ip, Ip, string];
  const mark = new Uint8Array(Uint32Array.of(Number(number)).buffer);
  return Buffer.concat([ipToBytes(source), ipToBytes(destination), mark]);
}

function isSame(a: readonly NameSelection[], b: readonly NameSelection[]): boolean {
  return a.length === b.length && a.every(({ number }, i) => number === b[i]?.number);
}
