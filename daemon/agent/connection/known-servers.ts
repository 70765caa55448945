/**
 * The servers that an agent knows: those of `--server`, and those that it has learned from the servers' directory. It does
 * no I/O. docs/internals/decisions/control.md#learned-servers has the reasons.
 *
 * Always holds: a configured address is never dropped. A learned address is used only after the agent has verified it, so
 * an address that this node cannot reach delays no failover.
 */

import { Listeners } from "../../../base/listeners/index.ts";
import { compareText } from "../../../base/text/index.ts";
import type { ControlEvent, ServerList } from "../../../control/index.ts";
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
  readonly address: string;
  /** Random, so that the agents of a lost server spread over the other servers. */
  readonly rank: number;
  /** The fabric to which the node belonged when it reached a server at this address. */
  verifiedIn: string | undefined;
  isMissing: boolean;
  isCrowded: boolean;
}

export class KnownServers implements ServerList {
  readonly configured: readonly string[];
  readonly #options: KnownServersOptions;
  readonly #listeners = new Listeners();
  /** The last directory by advertised address, in the order of `rank`. It includes configured servers. */
  #entries = new Map<string, Entry>();
  /** For an address that had a session, the advertised address of its server. */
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
    const verified = this.#learned().filter((entry) => this.#isVerified(entry));
    return [...this.configured, ...verified.map(({ address }) => address)];
  }

  /**
   * A name, a socket or a load balancer in `--server` may lead to a server that the agent also knows by its advertised
   * address. In doubt an address is left out, because a second hello to the same server would end the session.
   */
  others(current: string): readonly string[] {
    const all = this.all();
    const own = this.advertisedAt(current);
    const lacksSome = [...this.#entries.keys()].some((address) => address !== own && !all.includes(address));
    const others = all.filter((address) => {
      if (address === current || (own !== undefined && this.advertisedAt(address) === own)) return false;
      if (this.configured.includes(address) && this.configured.includes(current)) return true;
      return own !== undefined && (this.#entries.has(address) || lacksSome);
    });
    return others.sort((a, b) => Number(this.isSuspect(a)) - Number(this.isSuspect(b)));
  }

  isSuspect(address: string): boolean {
    const entry = this.#entries.get(this.advertisedAt(address) ?? address);
    return entry?.isMissing === true || this.#failing.includes(address);
  }

  /** Returns all addresses for a call that any server can answer, the most promising first. */
  startingAt(current: string): readonly string[] {
    return [...new Set([current, ...this.others(current), ...this.all()])];
  }

  /** Returns the advertised address of the server at this address, if it is known. */
  advertisedAt(address: string): string | undefined {
    return this.#entries.has(address) ? address : this.#advertised.get(address);
  }

  /** Returns the learned addresses at which the agent has not reached a server yet. */
  unverified(): readonly string[] {
    return this.#learned().flatMap((entry) => (this.#isVerified(entry) ? [] : entry.address));
  }

  /** Number of servers in the last directory. */
  get fabricSize(): number {
    return this.#entries.size;
  }

  /** Returns a random server with room for more agents, if the server at this address has too many. */
  lessCrowded(current: string): string | undefined {
    if (!this.#entries.get(this.advertisedAt(current) ?? "")?.isCrowded) return undefined;
    const candidates = this.others(current).filter(
      (address) => this.#entries.get(address)?.isCrowded === false && !this.isSuspect(address),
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
      if (welcome.storeId !== this.#storeId && !this.#isLearned(address)) this.#entries.clear();
    }
    this.#storeId = welcome.storeId;
    this.#listeners.notify();
  }

  /** Replaces the learned servers with the directory that the server at `current` has sent. */
  learn(current: string, { self, servers }: ServerDirectory): void {
    for (const address of this.#advertised.keys())
      if (!this.configured.includes(address)) this.#advertised.delete(address);
    this.#advertised.set(current, self);
    this.#hasCurrentDirectory = true;
    // A second address of the only server would only make the agent leave that server sooner.
    const isAlone = servers.length < 2 && this.configured.includes(current);
    // Missing servers stay listed until they are forgotten, so they must not displace running ones.
    const kept = servers
      .toSorted((a, b) => Number(a.isMissing) - Number(b.isMissing))
      .slice(0, isAlone ? 0 : learningLimits.learnedServersMax);
    this.#replace(kept.map((server) => ({ ...this.#entryOf(server.address), ...server })));
    const entry = this.#entries.get(current);
    if (entry) entry.verifiedIn = this.#options.fabric();
    this.#listeners.notify();
  }

  /** Records that a server of this fabric has answered at the address. */
  verified(address: string): void {
    const entry = this.#entries.get(address);
    if (!entry) return;
    entry.verifiedIn = this.#options.fabric();
    this.#listeners.notify();
  }

  /** Sets the addresses that fail this node's probes. */
  setFailing(addresses: readonly string[]): void {
    this.#failing = addresses;
  }

  /** Returns the state for the next start; undefined if the agent knows no more than its configuration. */
  saved(): SavedServers | undefined {
    if (this.#learned().length === 0) return undefined;
    const servers = [...this.#entries.values()]
      .map((entry) => ({ address: entry.address, isVerified: this.#isVerified(entry) }))
      .sort((a, b) => compareText(a.address, b.address));
    return { fabric: this.#options.fabric(), storeId: this.#storeId, configured: this.configured, servers };
  }

  /** Ignores a state that shares no address with `--server`, because the operator may have moved the node to another fabric. */
  restore({ fabric, storeId, configured, servers }: SavedServers): void {
    const before = [...configured, ...servers.map(({ address }) => address)];
    if (!this.configured.some((address) => before.includes(address))) return;
    this.#storeId = storeId;
    this.#replace(
      servers.map(({ address, isVerified }) => ({
        ...this.#entryOf(address),
        verifiedIn: isVerified ? fabric : undefined,
      })),
    );
  }

  #entryOf(address: string): Entry {
    const unknown = { address, verifiedIn: undefined, isMissing: false, isCrowded: false };
    return this.#entries.get(address) ?? { ...unknown, rank: this.#options.random() };
  }

  #replace(entries: Entry[]): void {
    this.#entries = new Map(entries.sort((a, b) => a.rank - b.rank).map((entry) => [entry.address, entry]));
  }

  #learned(): readonly Entry[] {
    return [...this.#entries.values()].filter(({ address }) => this.#isLearned(address));
  }

  #isLearned(address: string): boolean {
    return this.#entries.has(address) && !this.configured.includes(address);
  }

  #isVerified({ verifiedIn }: Entry): boolean {
    return verifiedIn === this.#options.fabric();
  }
}
