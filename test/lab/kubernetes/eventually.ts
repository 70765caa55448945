/** Waits for a cluster. Its probes start programs and its changes take seconds, so this polls less often than `waitFor`. */
import { setTimeout } from "node:timers/promises";
import { waitFor } from "../command.ts";

/** A kubelet retries a sandbox every 12 s or so, and it pauses for longer before it restarts a container again. */
export const settleMaxMs = 240_000;
const pauseMs = 300;

/** Returns the probe's result once it does not throw. A timeout reports the last error. */
export async function eventually<Result>(what: string, probe: () => Result): Promise<Result> {
  const attempt = async () => {
    try {
      return { result: probe() };
    } catch (error) {
      await setTimeout(pauseMs);
      throw error;
    }
  };
  return (await waitFor(what, attempt, settleMaxMs)).result;
}
