/**
 * Follows the rule of vxlan-rule.ts for one node: whether this node probes VXLAN, accepts it, and routes through it. Pure;
 * time is counted in rounds.
 *
 * Always holds:
 * - Packets return from WireGuard to VXLAN only after VXLAN has answered, so both nodes must allow it.
 * - A rule that closes VXLAN loses no packet. Each node leaves VXLAN when WireGuard answers, and accepts VXLAN until the
 *   other node says through WireGuard that it has left too. Only an expiring permission ends without these answers.
 */
import { wireguardLimits } from "./limits.ts";
import type { Permission } from "./vxlan-verdict.ts";

const { silentRoundsMax, proofRounds, drainRounds, guessRounds, graceRounds } = wireguardLimits;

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
  /** Consecutive rounds with an answer. */
  #answered = 0;
  /** Rounds since the last answer. A path is unproven at first. */
  #silent: number = silentRoundsMax;
  /** Rounds since the last answer in which the node answered by WireGuard. */
  #failures = 0;
  #roundsAvoided: number;
  /** The first answer is enough for a path that has never been lost. */
  #proofRounds = 1;
  #roundsExpiring = 0;

  constructor(isAvoided: boolean, permission: Permission) {
    this.#permission = permission;
    this.#isAvoided = isAvoided;
    this.#isUsedByPeer = !isAvoided;
    this.#roundsAvoided = isAvoided ? drainRounds : 0;
  }

  get isAvoided(): boolean {
    return this.#isAvoided;
  }

  /** True while VXLAN answers, so the node's underlay address is reachable. */
  get isNear(): boolean {
    return this.#silent < silentRoundsMax;
  }

  /** True after a missed answer on a path that is still in use. */
  get isSuspect(): boolean {
    return this.isNear && this.#silent > 0;
  }

  get isProbed(): boolean {
    return this.#permission === "allowed" || !this.#isAvoided;
  }

  /** True in most rounds after VXLAN has been silent for long, although the node answers through WireGuard. */
  get isBackingOff(): boolean {
    return this.#failures > guessRounds && this.#failures % guessRounds !== 0;
  }

  /** Includes the rounds in which the kernel's routes may still change. */
  get isUsed(): boolean {
    return this.#roundsAvoided < drainRounds;
  }

  /** True while the path is open only until its permission expires. */
  get isExpiring(): boolean {
    return this.#permission === "expiring" && this.isAccepted;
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

  /** Ends a round. */
  advance({ byVxlan, byWireguard, byHop, isNarrow }: VxlanAnswers): void {
    this.#answered = byVxlan ? this.#answered + 1 : 0;
    this.#silent = byVxlan ? 0 : this.#silent + 1;
    if (byVxlan) this.#failures = 0;
    else if (byWireguard) this.#failures++;
    const wasAvoided = this.#isAvoided;
    if (this.#failures >= silentRoundsMax) this.#isAvoided = true;
    if (this.#answered >= this.#proofRounds && this.#permission === "allowed") this.#isAvoided = false;
    this.#roundsExpiring = this.#permission === "expiring" ? this.#roundsExpiring + 1 : 0;
    const isExpired = this.#roundsExpiring > graceRounds;
    const isForbidden = this.#permission === "forbidden" || this.#permission === "expiring";
    if (isNarrow || isExpired || (byHop && isForbidden)) this.#isAvoided = true;
    if (isExpired) this.#isUsedByPeer = false;
    if (!wasAvoided) this.#proofRounds = proofRounds;
    this.#roundsAvoided = this.#isAvoided ? this.#roundsAvoided + 1 : 0;
  }
}
