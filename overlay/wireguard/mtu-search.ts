/**
 * Finds the largest packet that passes a path, with padded probes of a few sizes (compare RFC 8899). It does not depend on
 * ICMP, which many networks drop. Pure.
 *
 * A search lasts `proofRounds` rounds, so one lost probe does not lower the result, and repeats every `mtuRounds`. A narrow
 * path loses packets, so its search repeats at once. If only the unpadded probes were answered, the result is the smallest size.
 */
import { mtuMin } from "../underlay.ts";
import { wireguardLimits } from "./limits.ts";

const { mtuRounds, proofRounds, suspectProbes } = wireguardLimits;
/** Every IPv4 host accepts packets of this size (RFC 791). */
export const probeBytesMin = 576;
/** The sizes that WireGuard leaves of Ethernet, of PPPoE, and of the 1,460 and 1,400 bytes of some clouds; then fallbacks. */
const commonSizes = [1420, 1412, 1380, 1320, mtuMin, 1200, 1024, probeBytesMin];

/** Returns true for an MTU that is too small for IPv6, and for the interface of any container. */
export function isNarrow(mtu: number | undefined): boolean {
  return mtu !== undefined && mtu < mtuMin;
}

export class MtuSearch {
  #mtu: number | undefined;
  #largest = 0;
  #round = 0;
  /** An unpadded probe was answered in each round of this search. */
  #wasUp = true;

  constructor(mtu?: number) {
    this.#mtu = mtu;
  }

  /** Undefined until a search has had a result. */
  get mtu(): number | undefined {
    return this.#mtu;
  }

  /** Starts a search, for a new path. */
  restart(): void {
    this.#round = 0;
    this.#largest = 0;
    this.#wasUp = true;
  }

  /** Takes the place of `advance` while answers are late, and so prove nothing. A search that has begun starts again later. */
  pause(): readonly number[] {
    if (this.#round <= proofRounds) this.restart();
    return [];
  }

  answered(bytes: number): void {
    this.#largest = Math.max(this.#largest, bytes);
  }

  /** Begins a round. Returns the sizes to probe. `isUp`: the previous round's unpadded probe was answered. */
  advance(bytesMax: number, isUp: boolean): readonly number[] {
    if (this.#round >= (isNarrow(this.#mtu) ? proofRounds + 1 : mtuRounds)) this.restart();
    const round = this.#round++;
    if (round > 0) this.#wasUp &&= isUp;
    // The limit falls when the kernel learns of a narrow link. Larger probes have passed that link as fragments.
    this.#largest = Math.min(this.#largest, bytesMax);
    const mayLower = this.#wasUp || this.#mtu === undefined;
    if (round === proofRounds && this.#largest > (mayLower ? 0 : (this.#mtu ?? 0))) this.#mtu = this.#largest;
    else if (round === proofRounds && this.#wasUp) this.#mtu = probeBytesMin;
    if (round >= proofRounds) return [];
    const smaller = commonSizes.filter((size) => size < bytesMax);
    // The present size gets further probes, so that random losses do not lower it.
    const repeats = Array.from({ length: suspectProbes - 1 }, () =>
      Math.min(this.#mtu ?? bytesMax, bytesMax),
    );
    // An answer to the present size in the first round spares all smaller probes.
    const sizes = round === 0 ? [...new Set([bytesMax, ...repeats])] : [bytesMax, ...smaller, ...repeats];
    return sizes.filter((size) => size > this.#largest);
  }
}
