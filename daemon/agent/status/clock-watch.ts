/**
 * Compares the node's clock with its server's (process/status/clocks.ts). Clocks that differ by more than five minutes can
 * prevent the session itself; the node then concludes from the refused certificate.
 */
import type { Clock } from "../../../base/clock/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { observationLimits, reportLimits } from "../../process/limits.ts";
import { type ClockReading, clockReader, type NodeClock } from "../../process/status/clocks.ts";

export interface SessionFacts {
  /** The connected server, and its clock if it reports one. */
  readonly server?: { readonly name: string; readonly clock: ClockReading | undefined };
  /** Why no server is connected. */
  readonly error?: unknown;
}

export class ClockWatch {
  readonly #clock: Clock;
  readonly #read: () => ClockReading;
  readonly #lastRunMs: number;
  #share: NodeClock | undefined;
  #differsSinceMs: number | undefined;
  /** The server's last time, and the monotonic time at which it was first seen. */
  #reported = { atMs: 0, seenAtMs: 0 };
  /** `movedMs` of both sides when their clocks last agreed. */
  #agreed: { readonly own: number; readonly server: number; readonly name: string } | undefined;

  /** @param lastRunMs a time that this host's clock has shown before this process started; 0 if none is known */
  constructor(clock: Clock, lastRunMs: number) {
    this.#clock = clock;
    this.#read = clockReader(clock);
    this.#lastRunMs = lastRunMs;
  }

  /** Undefined without a server that reports its clock. It stays the same while the difference does. */
  get share(): NodeClock | undefined {
    return this.#share;
  }

  update({ server, error }: SessionFacts): Problem[] {
    this.#share = server?.clock && this.#compare(server.name, server.clock);
    if (!server) return this.#ofRefusal(error);
    if (!this.#share?.difference) return [];
    const { aheadMs, moved: wrong } = this.#share.difference;
    return [{ code: "clock-differs", facts: { kind: "measured", server: server.name, aheadMs, wrong } }];
  }

  #compare(name: string, server: ClockReading): NodeClock {
    const own = this.#read();
    const aheadMs = own.atMs - server.atMs;
    const nowMs = this.#clock.monotonicMs();
    if (server.atMs !== this.#reported.atMs) this.#reported = { atMs: server.atMs, seenAtMs: nowMs };
    // After a pause of either side, or on a congested link, the report is old and shows nothing new.
    if (nowMs - this.#reported.seenAtMs > 2 * observationLimits.clockStepMs)
      return this.#share ?? { server: name };
    if (isSmall(aheadMs)) {
      this.#agreed = { own: own.movedMs, server: server.movedMs, name };
      this.#differsSinceMs = undefined;
      return { server: name };
    }
    this.#differsSinceMs ??= this.#clock.monotonicMs();
    // When both clocks are set together, the server's next report shows that.
    if (this.#clock.monotonicMs() - this.#differsSinceMs <= reportLimits.reportEveryMs)
      return { server: name };
    const before = this.#share;
    if (before?.server === name && before.difference && isSmall(aheadMs - before.difference.aheadMs))
      return before;
    const moved = this.#movedSide(aheadMs, own.movedMs, name, server.movedMs);
    const sinceMs = this.#clock.wallMs() - aheadMs;
    return { server: name, difference: { aheadMs, ...(moved && { moved }), sinceMs } };
  }

  #movedSide(aheadMs: number, ownMs: number, name: string, serverMs: number): "node" | "server" | undefined {
    const agreed = this.#agreed;
    if (isSmall(aheadMs - (ownMs - (agreed?.own ?? 0))) || (aheadMs < 0 && this.#wentBack())) return "node";
    // This clock has run on evenly since it agreed with that server.
    if (agreed?.name === name && isSmall(ownMs - agreed.own)) return "server";
    return isSmall(aheadMs + serverMs) ? "server" : undefined;
  }

  #ofRefusal(error: unknown): Problem[] {
    const isEarly = hasCode(error, "CERT_NOT_YET_VALID");
    if (!isEarly && !hasCode(error, "CERT_HAS_EXPIRED")) return [];
    const hasMoved = !isSmall(this.#read().movedMs - (this.#agreed?.own ?? 0));
    const isOwn = hasMoved || (isEarly && this.#wentBack());
    const wrong = isOwn ? "node" : this.#agreed ? "server" : undefined;
    return [{ code: "clock-differs", facts: { kind: "certificate", isEarly, wrong } }];
  }

  #wentBack(): boolean {
    return this.#lastRunMs - this.#clock.wallMs() >= observationLimits.clockDifferenceMaxMs;
  }
}

function isSmall(differenceMs: number): boolean {
  return Math.abs(differenceMs) < observationLimits.clockDifferenceMaxMs;
}

/** Looks for a code of X509_STORE_CTX_get_error(3), as node:tls names it, in the error and its causes. */
function hasCode(error: unknown, code: string): boolean {
  return error instanceof Error && (("code" in error && error.code === code) || hasCode(error.cause, code));
}
