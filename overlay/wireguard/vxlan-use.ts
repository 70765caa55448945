/**
 * Follows the rule of vxlan-rule.ts for one node: whether this node probes VXLAN, accepts it, and routes through it. Pure;
 * time is counted in turns.
 *
 * Always holds:
 * - Packets return from WireGuard to VXLAN only after VXLAN has answered, so both nodes must allow it.
 * - A rule that closes VXLAN loses no packet. Each node leaves VXLAN when WireGuard answers, and accepts VXLAN until the
 *   other node says through WireGuard that it has left too.
 */
import { wireguardLimits } from "./limits.ts";

const { silentTurnsMax, proofTurns, drainTurns, guessTurns } = wireguardLimits;

/**
 * - `allowed`: VXLAN is used while it answers
 * - `unproven`: the same for a path that is in use; after that it is not probed again
 * - `forbidden`: a path that is in use is left as soon as WireGuard answers
 */
export type Permission = "allowed" | "unproven" | "forbidden";

export interface VxlanAnswers {
  readonly byVxlan: boolean;
  /** The node has answered through WireGuard, by any hop. */
  readonly byWireguard: boolean;
  /** It has answered by the hop that carries its prefixes. */
  readonly byHop: boolean;
  /** VXLAN would drop large packets that WireGuard makes smaller. */
  readonly isNarrow: boolean;
}

export class VxlanUse {
  #permission: Permission;
  #isAvoided: boolean;
  #isUsedByPeer: boolean;
  /** Consecutive turns with an answer. */
  #answered = 0;
  /** Turns since the last answer. A path is unproven at first. */
  #silent: number = silentTurnsMax;
  /** Turns since the last answer in which the node answered by WireGuard. */
  #failures = 0;
  #turnsAvoided: number;
  /** The first answer is enough for a path that has never been lost. */
  #proofTurns = 1;

  constructor(isAvoided: boolean, permission: Permission) {
    this.#permission = permission;
    this.#isAvoided = isAvoided;
    this.#isUsedByPeer = !isAvoided;
    this.#turnsAvoided = isAvoided ? drainTurns : 0;
  }

  get isAvoided(): boolean {
    return this.#isAvoided;
  }

  /** True while VXLAN answers, so the node's underlay address is reachable. */
  get isNear(): boolean {
    return this.#silent < silentTurnsMax;
  }

  /** True after a missed answer on a path that is still in use. */
  get isDoubtful(): boolean {
    return this.isNear && this.#silent > 0;
  }

  get isProbed(): boolean {
    return this.#permission === "allowed" || !this.#isAvoided;
  }

  /** True in most turns after VXLAN has been silent for long, although the node answers through WireGuard. */
  get isBackingOff(): boolean {
    return this.#failures > guessTurns && this.#failures % guessTurns !== 0;
  }

  /** Includes the turns in which the kernel's routes may still change. */
  get isUsed(): boolean {
    return this.#turnsAvoided < drainTurns;
  }

  get isUsedByPeer(): boolean {
    return this.#isUsedByPeer;
  }

  get isAccepted(): boolean {
    return this.isProbed || this.#isUsedByPeer;
  }

  permit(permission: Permission): void {
    this.#permission = permission;
  }

  /** Notes what the other node says about its own routes. It cannot open a port that is closed. */
  hear(isUsed: boolean): void {
    this.#isUsedByPeer = isUsed && this.isAccepted;
  }

  /** Ends a turn. */
  advance({ byVxlan, byWireguard, byHop, isNarrow }: VxlanAnswers): void {
    this.#answered = byVxlan ? this.#answered + 1 : 0;
    this.#silent = byVxlan ? 0 : this.#silent + 1;
    if (byVxlan) this.#failures = 0;
    else if (byWireguard) this.#failures++;
    const wasAvoided = this.#isAvoided;
    if (this.#failures >= silentTurnsMax) this.#isAvoided = true;
    if (this.#answered >= this.#proofTurns && this.#permission === "allowed") this.#isAvoided = false;
    if (isNarrow || (byHop && this.#permission === "forbidden")) this.#isAvoided = true;
    if (!wasAvoided) this.#proofTurns = proofTurns;
    this.#turnsAvoided = this.#isAvoided ? this.#turnsAvoided + 1 : 0;
  }
}
