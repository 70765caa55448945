/**
 * Finds the largest packet that passes a path, with padded probes of a few sizes (compare RFC 8899). It does not depend on
 * ICMP, which many networks drop. Pure.
 *
 * A search lasts `proofTurns` turns, so one lost probe does not lower the result, and repeats every `mtuTurns`. A narrow
 * path loses packets, so its search repeats at once. If only the unpadded probes were answered, the result is the smallest size.
 */
import { mtuMin } from "../underlay.ts";
import { wireguardLimits } from "./limits.ts";

const { mtuTurns, proofTurns, doubtProbes } = wireguardLimits;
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
  #turn = 0;
  /** An unpadded probe was answered in each turn of this search. */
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
    this.#turn = 0;
    this.#largest = 0;
    this.#wasUp = true;
  }

  answered(bytes: number): void {
    this.#largest = Math.max(this.#largest, bytes);
  }

  /** Begins a turn. Returns the sizes to probe. `isUp`: the previous turn's unpadded probe was answered. */
  advance(bytesMax: number, isUp: boolean): readonly number[] {
    if (this.#turn >= (isNarrow(this.#mtu) ? proofTurns + 1 : mtuTurns)) this.restart();
    const turn = this.#turn++;
    if (turn > 0) this.#wasUp &&= isUp;
    if (turn === proofTurns && this.#largest > 0) this.#mtu = this.#largest;
    else if (turn === proofTurns && this.#wasUp) this.#mtu = probeBytesMin;
    if (turn >= proofTurns) return [];
    const smaller = commonSizes.filter((size) => size < bytesMax);
    // The present size gets further probes, so that random losses do not lower it.
    const repeats = Array.from({ length: doubtProbes - 1 }, () => Math.min(this.#mtu ?? bytesMax, bytesMax));
    // An answer to the present size in the first turn spares all smaller probes.
    const sizes = turn === 0 ? [...new Set([bytesMax, ...repeats])] : [bytesMax, ...smaller, ...repeats];
    return sizes.filter((size) => size > this.#largest);
  }
}
