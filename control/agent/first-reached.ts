/**
 * Finds the first server that responds. A server that stays silent for a moment, such as a machine without power or a
 * frozen process whose kernel still accepts connections, does not block the search: the next server is tried in
 * parallel.
 *
 * Always holds: only the returned connection ever sends a hello, so no server starts a join or a session for nothing.
 * The other servers lose a handshake, or a socket that they had not read yet.
 *
 * A server with thousands of pending connections looks frozen, too. Each agent then tries the other servers once, so no
 * server admits more agents than if it were the only one. The hedging delay is random, so each server sees the agents
 * in a different order, and the group is admitted sooner.
 *
 * Source: RFC 8305 section 5 (Happy Eyeballs).
 */
import type { Clock } from "../../base/clock/index.ts";
import type { ControlClientLimits } from "../limits.ts";

export interface Reachable {
  /** Rejects at the latest after its own timeout, and when it is closed. */
  reach(): Promise<void>;
  close(goodbye: boolean): Promise<void>;
}

export interface Attempts<Candidate extends Reachable> {
  /** Returns undefined for a server that must not be tried. */
  readonly begin: (server: string) => Promise<Candidate | undefined>;
  readonly failed: (server: string, error: unknown) => void;
  readonly clock: Clock;
  readonly random: () => number;
  readonly limits: Pick<ControlClientLimits, "hedgeMs">;
  readonly signal: AbortSignal;
}

export interface Reached<Candidate> {
  /** Index in the list of servers. */
  readonly index: number;
  readonly candidate: Candidate;
}

/** Returns undefined when no server was reached or the signal aborted. All other connections are closed. */
export async function firstReached<Candidate extends Reachable>(
  servers: readonly string[],
  { begin, failed, clock, random, limits, signal }: Attempts<Candidate>,
): Promise<Reached<Candidate> | undefined> {
  let first: Reached<Candidate> | undefined;
  const begun: Candidate[] = [];
  const attempts: Promise<void>[] = [];
  const over = Promise.withResolvers<void>();
  const isOver = () => first !== undefined || signal.aborted;
  const onAbort = () => over.resolve();
  signal.addEventListener("abort", onAbort);
  for (const [index, server] of servers.entries()) {
    const candidate = isOver() ? undefined : await begin(server);
    if (!candidate) continue;
    begun.push(candidate);
    const attempt = candidate.reach().then(
      () => {
        first ??= { index, candidate };
        over.resolve();
      },
      (error: unknown) => {
        if (!isOver()) failed(server, error);
      },
    );
    attempts.push(attempt);
    const hedgeDelay = Promise.withResolvers<void>();
    const timer = clock.setTimer(limits.hedgeMs * (1 + random()), hedgeDelay.resolve);
    await Promise.race([over.promise, attempt, hedgeDelay.promise]);
    timer.cancel();
  }
  await Promise.race([over.promise, Promise.all(attempts)]);
  signal.removeEventListener("abort", onAbort);
  if (signal.aborted) first = undefined;
  const others = begun.filter((each) => each !== first?.candidate);
  await Promise.all(others.map((each) => each.close(false)));
  return first;
}
