/**
 * The time for which a server keeps the connection of a node or link. Event streams and locks cannot move to another
 * connection, so a renewal extends the existing one.
 *
 * Always holds: a connection ends when its holder's last certificate has ended, or when the store cannot confirm a later
 * one. The time runs on a timer, so a jump of the wall clock closes no connection.
 *
 * Cost: about one read of the store per connection and renewal.
 */
import type { Clock, Timer } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";

/** The store is asked this long before the end too, so that one failed read closes nothing. */
const earlyMs = 2 * 3600_000;
/** Bounds the term that a certificate gets while the clock is far behind. */
const askEveryMaxMs = 24 * 3600_000;

export interface ConnectionTermOptions {
  readonly clock: Clock;
  /** End of the certificate that the peer has presented. */
  readonly untilMs: number;
  /** Returns the end of the peer's last certificate, if one is on record. */
  readonly renewedUntilMs: () => Promise<number | undefined>;
  readonly end: () => void;
}

export function watchTerm({ clock, untilMs, renewedUntilMs, end }: ConnectionTermOptions): Timer {
  let timer: Timer | undefined;
  let isCancelled = false;
  const wait = (endMs: number) => {
    const leftMs = endMs - clock.wallMs();
    if (leftMs <= 0) return end();
    const delayMs = Math.min(leftMs > 2 * earlyMs ? leftMs - earlyMs : leftMs, askEveryMaxMs);
    timer = clock.setTimer(delayMs, () => detach("extend the term of a connection", extend(endMs)));
  };
  const extend = async (endMs: number) => {
    const renewedMs = await renewedUntilMs().catch(() => undefined);
    if (!isCancelled) wait(Math.max(endMs, renewedMs ?? endMs));
  };
  wait(untilMs);
  return {
    cancel() {
      isCancelled = true;
      timer?.cancel();
    },
  };
}
