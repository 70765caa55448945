/** Waits for a cluster. Its probes start programs and its changes take seconds, so this polls less often than `waitFor`. */
import { setTimeout } from "node:timers/promises";
import { waitFor } from "../command.ts";

/** A kubelet retries a sandbox every 12 s or so, and it pauses for longer before it restarts a container again. */
export const settleMaxMs = 240_000;
const pauseMinMs = 300;
const pauseMaxMs = 3000;

/** Returns the probe's result once it does not throw. A timeout reports the last error. */
export async function eventually<Result>(what: string, probe: () => Result): Promise<Result> {
  const attempt = async () => {
    const startMs = performance.now();
    try {
      return { result: probe() };
    } catch (error) {
      // A command in a pod takes a second of CPU time, which the cluster needs for the awaited change.
      await setTimeout(Math.min(Math.max(pauseMinMs, 2 * (performance.now() - startMs)), pauseMaxMs));
      throw error;
    }
  };
  return (await waitFor(what, attempt, settleMaxMs)).result;
}
