/** Waits until the registry has applied a write, with a time limit because the write is already durable. */
import { allowanceMs, type Clock } from "../base/clock/index.ts";
import type { RegistryReads } from "./reads.ts";

/** Maximum time that a response to a write waits for the server's memory to catch up with the store. */
export const ownWriteWaitMaxMs = 5000;

export async function applied(registry: RegistryReads, clock: Clock, revision: number): Promise<void> {
  if (revision <= registry.index) return;
  const late = new AbortController();
  const waitMs = ownWriteWaitMaxMs + allowanceMs(registry.contact().roundTripMs);
  const timer = clock.setTimer(waitMs, () => late.abort());
  await registry.applied(revision, late.signal).catch(() => undefined);
  timer.cancel();
}
