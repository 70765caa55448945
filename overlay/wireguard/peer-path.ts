/**
 * Chooses the path to one node from the answers to probes. Pure; time is counted in turns, so a suspended process does
 * not mistake its own pause for silence.
 *
 * There are two choices:
 * - The hop inside WireGuard: the node itself or a relay. WireGuard accepts a source only from the peer to which it would
 *   send the reply, so both nodes need the same hop. One of them chooses, and the other follows.
 * - VXLAN or WireGuard for networks without encryption. Both are always accepted, so each node chooses alone.
 *
 * A path is left only for one that has just answered. When the other agent stops, all paths fall silent together and
 * nothing changes, so its containers stay connected.
 */
import type { PathChoice } from "../path/path-history.ts";
import { wireguardLimits } from "./limits.ts";

const { silentTurnsMax, proofTurns, proofTurnsMax, spareRelayTurns } = wireguardLimits;

/** The answers of one turn. */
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
  readonly #node: string;
  readonly #isChooser: boolean;
  #hop: string;
  #hopReason: string;
  #avoidsVxlan: boolean;
  #turns = 0;
  /** Consecutive turns with an answer. */
  readonly #answered = { direct: 0, vxlan: 0 };
  /** Turns since the last answer. A path is unproven at first. */
  readonly #silent: { hop: number; vxlan: number } = { hop: silentTurnsMax, vxlan: silentTurnsMax };
  /** Turns since the last answer by VXLAN in which the node answered by WireGuard. */
  #vxlanFailures = 0;
  #hasBeenDirect = false;
  /** Answers that lead back to the direct path. Each loss doubles them, so an unstable path stays unused. */
  #proofTurns: number = proofTurns;

  constructor(self: string, node: string, { hop, avoidsVxlan }: PathStart) {
    this.#node = node;
    this.#isChooser = self < node;
    this.#hop = hop;
    this.#hopReason = hop === node ? directReason : noHandshakeReason;
    this.#avoidsVxlan = avoidsVxlan;
  }

  /** Name of the WireGuard peer that carries the node's prefixes. */
  get hop(): string {
    return this.#hop;
  }

  get avoidsVxlan(): boolean {
    return this.#avoidsVxlan;
  }

  /** True while VXLAN answers, so the node's underlay address is reachable. */
  get isNear(): boolean {
    return this.#silent.vxlan < silentTurnsMax;
  }

  /** The path of encrypted networks. */
  get encrypted(): PathChoice {
    if (this.#silent.hop >= silentTurnsMax)
      return { way: "silent", reason: "no probe through WireGuard is answered" };
    const reason = this.#hopReason;
    return this.#hop === this.#node
      ? { way: "wireguard", reason }
      : { way: "relay", relay: this.#hop, reason };
  }

  /** The path of other networks. */
  get plain(): PathChoice {
    const { encrypted } = this;
    if (this.#avoidsVxlan) return { ...encrypted, reason: `VXLAN does not pass; ${encrypted.reason}` };
    return this.isNear
      ? { way: "vxlan", reason: "probes through VXLAN are answered" }
      : { way: "silent", reason: "no probe through VXLAN is answered" };
  }

  /** Ends a turn. */
  advance({ byVxlan, rttMs, isNarrow }: Answers): void {
    this.#turns++;
    this.#answered.direct = rttMs.has(this.#node) ? this.#answered.direct + 1 : 0;
    this.#answered.vxlan = byVxlan ? this.#answered.vxlan + 1 : 0;
    this.#silent.hop = rttMs.has(this.#hop) ? 0 : this.#silent.hop + 1;
    this.#silent.vxlan = byVxlan ? 0 : this.#silent.vxlan + 1;
    this.#hasBeenDirect ||= rttMs.has(this.#node);
    if (byVxlan) this.#vxlanFailures = 0;
    else if (rttMs.size > 0) this.#vxlanFailures++;
    if (this.#vxlanFailures >= silentTurnsMax) this.#avoidsVxlan = true;
    if (this.#answered.vxlan >= proofTurns) this.#avoidsVxlan = false;
    // VXLAN takes the same path, and its routes have no MTU.
    if (isNarrow && rttMs.has(this.#node) && this.#hop === this.#node) this.#avoidsVxlan = true;
    if (this.#isChooser) this.#chooseHop(rttMs);
  }

  /** Adopts the other node's hop, if that node is the one that chooses. */
  follow(hop: string): void {
    if (!this.#isChooser && hop !== this.#hop) this.#move(hop);
  }

  /** Returns the hops to probe in this turn. Spare relays report the node's address behind NAT, so they get a few too. */
  hopsToProbe(relays: readonly string[]): ReadonlySet<string> {
    const isSearching = this.#hop !== this.#node && this.#turns % spareRelayTurns === 0;
    return new Set([this.#node, this.#hop, ...(this.#silent.hop > 0 || isSearching ? relays : [])]);
  }

  #chooseHop(rttMs: Answers["rttMs"]): void {
    const isDirect = this.#hop === this.#node;
    if (this.#answered.direct > proofTurnsMax) this.#proofTurns = proofTurns;
    if (!isDirect && this.#answered.direct >= this.#proofTurns) this.#move(this.#node);
    const [fastest] = [...rttMs].sort(([, a], [, b]) => a - b);
    if (this.#silent.hop < silentTurnsMax || !fastest) return;
    if (isDirect && this.#hasBeenDirect) this.#proofTurns = Math.min(proofTurnsMax, this.#proofTurns * 2);
    this.#move(rttMs.has(this.#node) ? this.#node : fastest[0]);
  }

  #move(hop: string): void {
    this.#hopReason = this.#reasonFor(hop);
    this.#hop = hop;
    this.#silent.hop = 0;
  }

  #reasonFor(hop: string): string {
    if (hop === this.#node) return directReason;
    if (this.#hop !== this.#node) return `the path by relay ${this.#hop} stopped responding`;
    return this.#hasBeenDirect ? "the direct WireGuard path stopped responding" : noHandshakeReason;
  }
}

const directReason = "direct probes through WireGuard are answered";
const noHandshakeReason = "no direct WireGuard handshake has succeeded";
