/**
 * Chooses the path to one node from the answers to probes. Pure; time is counted in rounds, so a suspended process does
 * not mistake its own pause for silence.
 *
 * There are two choices:
 * - The hop inside WireGuard: the node itself or a relay. WireGuard accepts a source only from the peer to which it would
 *   send the reply, so both nodes need the same hop. One of them chooses, and the other follows.
 * - VXLAN or WireGuard for networks without encryption. Each node chooses alone, in vxlan-use.ts.
 *
 * A path is left only for one that has just answered. When the other agent stops, all paths fall silent together and
 * nothing changes, so its containers stay connected.
 */
import type { PathChoice } from "../path/path-history.ts";
import { wireguardLimits } from "./limits.ts";
import { VxlanUse } from "./vxlan-use.ts";
import type { Permission } from "./vxlan-verdict.ts";

const { silentRoundsMax, proofRounds, proofRoundsMax, spareRelayRounds } = wireguardLimits;

/** The answers of one round. */
export interface Answers {
  readonly byVxlan: boolean;
  /** Round-trip time by hop. */
  readonly rttMs: ReadonlyMap<string, number>;
  /** The hop drops packets of the size that every container sends. */
  readonly isNarrow: boolean;
}

export interface PathStart {
  readonly hop: string;
  readonly avoidsVxlan: boolean;
}

export class PeerPath {
  readonly vxlan: VxlanUse;
  readonly #node: string;
  readonly #isChooser: boolean;
  #hop: string;
  #hopReason: string;
  #rounds = 0;
  /** Consecutive rounds with an answer on the direct path. */
  #directRounds = 0;
  /** Rounds since the last answer by the hop. A path is unproven at first. */
  #silentRounds: number = silentRoundsMax;
  #hasBeenDirect = false;
  /** Answers that lead back to the direct path. Each loss doubles them, so an unstable path stays unused. */
  #proofRounds: number = proofRounds;

  constructor(self: string, node: string, { hop, avoidsVxlan }: PathStart, permission: Permission) {
    this.#node = node;
    this.#isChooser = self < node;
    this.#hop = hop;
    this.#hopReason = hop === node ? directReason : noHandshakeReason;
    this.vxlan = new VxlanUse(avoidsVxlan, permission);
  }

  /** Name of the WireGuard peer that carries the node's prefixes. */
  get hop(): string {
    return this.#hop;
  }

  /** True after a missed answer by a hop that still counts as working. */
  get isSuspect(): boolean {
    return this.#silentRounds > 0 && this.#silentRounds < silentRoundsMax;
  }

  /** The path of encrypted networks. */
  get encrypted(): PathChoice {
    if (this.#silentRounds >= silentRoundsMax)
      return { way: "silent", reason: "no probe through WireGuard is answered" };
    const reason = this.#hopReason;
    return this.#hop === this.#node
      ? { way: "wireguard", reason }
      : { way: "relay", relay: this.#hop, reason };
  }

  /** Returns the path of other networks. `whyNot` is the reason for avoiding VXLAN. */
  plain(whyNot: string): PathChoice {
    const { encrypted } = this;
    if (this.vxlan.isAvoided) return { ...encrypted, reason: `${whyNot}; ${encrypted.reason}` };
    return this.vxlan.isNear
      ? { way: "vxlan", reason: "probes through VXLAN are answered" }
      : { way: "silent", reason: "no probe through VXLAN is answered" };
  }

  /** Ends a round. */
  advance({ byVxlan, rttMs, isNarrow }: Answers): void {
    this.#rounds++;
    this.#directRounds = rttMs.has(this.#node) ? this.#directRounds + 1 : 0;
    this.#silentRounds = rttMs.has(this.#hop) ? 0 : this.#silentRounds + 1;
    this.#hasBeenDirect ||= rttMs.has(this.#node);
    const byHop = rttMs.has(this.#hop);
    this.vxlan.advance({
      byVxlan,
      byWireguard: rttMs.size > 0,
      byHop,
      // VXLAN takes the same path, and its routes have no MTU.
      isNarrow: isNarrow && byHop && this.#hop === this.#node,
    });
    if (this.#isChooser) this.#chooseHop(rttMs);
  }

  /** Adopts the other node's hop, if that node is the one that chooses. */
  follow(hop: string): void {
    if (!this.#isChooser && hop !== this.#hop) this.#move(hop);
  }

  /** Returns the hops to probe in this round. Spare relays report the node's address behind NAT, so they get a few too. */
  hopsToProbe(relays: readonly string[]): ReadonlySet<string> {
    const isSearching = this.#hop !== this.#node && this.#rounds % spareRelayRounds === 0;
    return new Set([this.#node, this.#hop, ...(this.#silentRounds > 0 || isSearching ? relays : [])]);
  }

  #chooseHop(rttMs: Answers["rttMs"]): void {
    const isDirect = this.#hop === this.#node;
    if (this.#directRounds > proofRoundsMax) this.#proofRounds = proofRounds;
    if (!isDirect && this.#directRounds >= this.#proofRounds) this.#move(this.#node);
    const [fastest] = [...rttMs].sort(([, a], [, b]) => a - b);
    if (this.#silentRounds < silentRoundsMax || !fastest) return;
    if (isDirect && this.#hasBeenDirect) this.#proofRounds = Math.min(proofRoundsMax, this.#proofRounds * 2);
    this.#move(rttMs.has(this.#node) ? this.#node : fastest[0]);
  }

  #move(hop: string): void {
    this.#hopReason = this.#reasonFor(hop);
    this.#hop = hop;
    this.#silentRounds = 0;
  }

  #reasonFor(hop: string): string {
    if (hop === this.#node) return directReason;
    if (this.#hop !== this.#node) return `the path by relay ${this.#hop} stopped responding`;
    return this.#hasBeenDirect ? "the direct WireGuard path stopped responding" : noHandshakeReason;
  }
}

const directReason = "direct probes through WireGuard are answered";
const noHandshakeReason = "no direct WireGuard handshake has succeeded";
