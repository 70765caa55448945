/**
 * Follows the addresses of a host name through the host's resolver, as the load balancer would ask it. A name loses its
 * addresses only if the resolver says that it has none; while the resolver fails, the previous ones stay.
 */
import { ADDRCONFIG } from "node:dns";
import { lookup } from "node:dns/promises";
import type { Clock } from "../../base/clock/index.ts";
import { renderLimits } from "../limits.ts";

export type HostLookup = (name: string) => Promise<readonly string[]>;

export interface HostOptions {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly lookUp: HostLookup;
  /** Called with the first result, and after each change. The addresses are sorted. */
  readonly onResult: (addresses: readonly string[]) => void;
}

export const systemLookup: HostLookup = async (name) =>
  (await lookup(name, { all: true, hints: ADDRCONFIG })).map(({ address }) => address);

/** Runs until the signal aborts. */
export async function followHost(
  name: string,
  { clock, signal, lookUp, onResult }: HostOptions,
): Promise<void> {
  let known: readonly string[] | undefined;
  const report = (addresses: readonly string[]) => {
    if (known?.join() === addresses.join()) return;
    known = addresses;
    onResult(addresses);
  };
  // A slow look-up holds up other services only for this time. Its result counts whenever it arrives.
  clock.setTimer(renderLimits.hostWaitMs, () => report(known ?? []));
  while (!signal.aborted) {
    try {
      report([...new Set(await lookUp(name))].toSorted());
    } catch (error) {
      report((error as NodeJS.ErrnoException).code === "ENOTFOUND" ? [] : (known ?? []));
    }
    await clock.sleep(renderLimits.hostRefreshMs, signal);
  }
}
