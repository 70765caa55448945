/**
 * The servers that an agent knows: those of `--server`, and those that it has learned from the servers' directory. It does
 * no I/O.
 *
 * Always holds: a configured address is never dropped. A learned address is used only after the agent has verified it, so
 * an address that this node cannot reach delays no failover. The agent uses only one address of each server.
 */

import { Listeners } from "../../../base/listeners/index.ts";
import { compareText } from "../../../base/text/index.ts";
import {
  addressesOfServer,
  type ControlEvent,
  keyOfServer,
  type ServerList,
  type ServerPlace,
} from "../../../control/index.ts";
import { learningLimits } from "../../process/limits.ts";
import type { ServerDirectory } from "../../process/status/shares.ts";
import type { SavedServers } from "./servers-file.ts";

export interface KnownServersOptions {
  /** The addresses of `--server`, in order of preference. */
  readonly configured: readonly string[];
  /** Returns the fabric in the node's certificate; empty without one. */
  readonly fabric: () => string;
  readonly random: () => number;
}

interface Entry {
  readonly place: ServerPlace;
  /** Random, so that the agents of a lost server spread over the other servers. */
  readonly rank: number;
  /** The address at which the node has reached the server, and the fabric to which the node belonged then. */
  reached: { readonly address: string; readonly fabric: string } | undefined;
  isMissing: boolean;
  isCrowded: boolean;
}

export class KnownServers implements ServerList {
  readonly configured: readonly string[];
  readonly #options: KnownServersOptions;
  readonly #listeners = new Listeners();
  /** The last directory by `keyOfServer`, in the order of `rank`. It includes configured servers. */
  #entries = new Map<string, Entry>();
  /** For an address that had a session, the key of its server. */
  readonly #advertised = new Map<string, string>();
  #storeId = "";
  /** True if the current session has brought a directory. */
  #hasCurrentDirectory = false;
  #failing: readonly string[] = [];

  constructor(options: KnownServersOptions) {
    this.#options = options;
    this.configured = options.configured;
  }

  all(): readonly string[] {
    const verified = this.#learned().flatMap((entry) => this.#verifiedAt(entry) ?? []);
    return [...this.configured, ...verified];
  }

  /**
   * A name, a socket or a load balancer in `--server` may lead to a server that the agent also knows by its advertised
   * address. In doubt an address is left out, because a second hello to the same server would end the session.
   */
  others(current: string): readonly string[] {
    const all = this.all();
    const own = this.#keyAt(current);
    const lacksSome = this.unverified().some((key) => key !== own);
    const others = all.filter((address) => {
      if (address === current || (own !== undefined && this.#keyAt(address) === own)) return false;
      if (this.configured.includes(address) && this.configured.includes(current)) return true;
      return own !== undefined && (this.isListed(address) || lacksSome);
    });
    return others.sort((a, b) => Number(this.isSuspect(a)) - Number(this.isSuspect(b)));
  }

  isSuspect(address: string): boolean {
    const entry = this.#entries.get(this.#keyAt(address) ?? address);
    return entry?.isMissing === true || this.#failing.includes(address);
  }

  /** Returns all addresses for a call that any server can answer, the most promising first. */
  startingAt(current: string): readonly string[] {
    return [...new Set([current, ...this.others(current), ...this.all()])];
  }

  /** Returns true if the servers themselves list this address. */
  isListed(address: string): boolean {
    return this.#entryAt(address) !== undefined;
  }

  /** Returns the keys of the learned servers that the agent has not reached yet. */
  unverified(): readonly string[] {
    return this.#learned().flatMap((entry) => (this.#verifiedAt(entry) ? [] : keyOfServer(entry.place)));
  }

  /** Returns these keys, and those of the servers whose address has begun to fail, and that have another one. */
  toVerify(): readonly string[] {
    const doubted = this.#learned().filter(
      (entry) =>
        addressesOfServer(entry.place).length > 1 && this.#failing.includes(this.#verifiedAt(entry) ?? ""),
    );
    return [...this.unverified(), ...doubted.map(({ place }) => keyOfServer(place))];
  }

  placeOf(key: string): ServerPlace {
    return this.#entries.get(key)?.place ?? { address: key };
  }

  /** Number of servers in the last directory. */
  get fabricSize(): number {
    return this.#entries.size;
  }

  /** Returns a random server with room for more agents, if the server at this address has too many. */
  lessCrowded(current: string): string | undefined {
    if (!this.#entries.get(this.#keyAt(current) ?? "")?.isCrowded) return undefined;
    const candidates = this.others(current).filter(
      (address) => this.#entryAt(address)?.isCrowded === false && !this.isSuspect(address),
    );
    return candidates[Math.floor(this.#options.random() * candidates.length)];
  }

  /** Notifies the listener when the addresses or their state may have changed. */
  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener);
  }

  /** Must get every event of the control client. The servers of another store are dropped even without a new directory. */
  follow(event: ControlEvent): void {
    if (event.kind === "disconnected" || event.kind === "refused") this.#hasCurrentDirectory = false;
    if (event.kind !== "connected") return;
    const { address, welcome } = event;
    if (!this.#hasCurrentDirectory) {
      // A load balancer may have chosen another server this time.
      this.#advertised.delete(address);
      const isLearned = this.isListed(address) && !this.configured.includes(address);
      if (welcome.storeId !== this.#storeId && !isLearned) this.#entries.clear();
    }
    this.#storeId = welcome.storeId;
    this.#listeners.notify();
  }

  /** Replaces the learned servers with the directory that the server at `current` has sent. */
  learn(current: string, { self, publicSelf = self, servers }: ServerDirectory): void {
    for (const address of this.#advertised.keys())
      if (!this.configured.includes(address)) this.#advertised.delete(address);
    this.#advertised.set(current, publicSelf);
    this.#hasCurrentDirectory = true;
    // A second address of the only server would only make the agent leave that server sooner.
    const isAlone = servers.length < 2 && this.configured.includes(current);
    // Missing servers stay listed until they are forgotten, so they must not displace running ones.
    const kept = servers
      .toSorted((a, b) => Number(a.isMissing) - Number(b.isMissing))
      .slice(0, isAlone ? 0 : learningLimits.learnedServersMax);
    this.#replace(
      kept.map(({ isMissing, isCrowded, ...place }) => ({ ...this.#entryOf(place), isMissing, isCrowded })),
    );
    this.verified(publicSelf, current);
  }

  /** Records that the server with this key has answered at the address. */
  verified(key: string, address = key): void {
    const entry = this.#entries.get(key);
    this.#failing = this.#failing.filter((each) => each !== address);
    if (entry && hasAddress(entry.place, address))
      entry.reached = { address, fabric: this.#options.fabric() };
    this.#listeners.notify();
  }

  /** Sets the addresses that fail this node's probes. */
  setFailing(addresses: readonly string[]): void {
    const before = this.toVerify().join();
    this.#failing = addresses;
    if (this.toVerify().join() !== before) this.#listeners.notify();
  }

  /** Returns the state for the next start; undefined if the agent knows no more than its configuration. */
  saved(): SavedServers | undefined {
    if (this.#learned().length === 0) return undefined;
    const servers = [...this.#entries.values()]
      .map((entry) => {
        const { place } = entry;
        const address = this.#verifiedAt(entry);
        const isVerified = address === place.address;
        return {
          ...place,
          isVerified,
          ...(address !== undefined &&
            address === place.publicAddress && { isPublicVerified: true as const }),
          ...(address !== undefined && place.otherAddresses?.includes(address) && { verifiedAt: address }),
        };
      })
      .sort((a, b) => compareText(keyOfServer(a), keyOfServer(b)));
    return { fabric: this.#options.fabric(), storeId: this.#storeId, configured: this.configured, servers };
  }

  /** Ignores a state that shares no address with `--server`, because the operator may have moved the node to another fabric. */
  restore({ fabric, storeId, configured, servers }: SavedServers): void {
    const isKnown = (address: string) =>
      configured.includes(address) || servers.some((place) => hasAddress(place, address));
    if (!this.configured.some(isKnown)) return;
    this.#storeId = storeId;
    this.#replace(
      servers.map(({ isVerified, isPublicVerified, verifiedAt, ...place }) => {
        const address = isVerified ? place.address : isPublicVerified ? place.publicAddress : verifiedAt;
        return { ...this.#entryOf(place), reached: address ? { address, fabric } : undefined };
      }),
    );
  }

  #entryOf(place: ServerPlace): Entry {
    const { rank = this.#options.random(), reached } = this.#entries.get(keyOfServer(place)) ?? {};
    const isCurrent = reached && hasAddress(place, reached.address);
    return { place, rank, reached: isCurrent ? reached : undefined, isMissing: false, isCrowded: false };
  }

  #replace(entries: Entry[]): void {
    this.#entries = new Map(
      entries.sort((a, b) => a.rank - b.rank).map((entry) => [keyOfServer(entry.place), entry]),
    );
  }

  /** Of several servers with one private address, it returns the one that has answered there. */
  #entryAt(address: string): Entry | undefined {
    const found = [...this.#entries.values()].filter(({ place }) => hasAddress(place, address));
    return found.length > 1 ? found.find(({ reached }) => reached?.address === address) : found[0];
  }

  #keyAt(address: string): string | undefined {
    const entry = this.#entryAt(address);
    return entry ? keyOfServer(entry.place) : this.#advertised.get(address);
  }

  #learned(): readonly Entry[] {
    const configured = this.configured.map((address) => this.#entryAt(address));
    return [...this.#entries.values()].filter((entry) => !configured.includes(entry));
  }

  #verifiedAt({ reached }: Entry): string | undefined {
    return reached?.fabric === this.#options.fabric() ? reached.address : undefined;
  }
}

function hasAddress(place: ServerPlace, wanted: string): boolean {
  return addressesOfServer(place).includes(wanted);
}
