/**
 * Keeps one certificate of this process valid now. The wall clock may jump in both directions, and timers stand still
 * during a suspend, so no time of renewal is computed in advance: the keeper compares the certificate with the clock at
 * each look.
 *
 * Always holds: one renewal runs at a time, and `renew` is followed by a renewal that begins after it.
 *
 * Cost: one comparison per `lookEveryMs`, on the tick of the process.
 */
import { X509Certificate } from "node:crypto";
import { backoffMs, type Clock, Runner } from "../../base/clock/index.ts";
import type { Problem } from "../../base/problems/index.ts";

export const keeperLimits = {
  /** Interval at which a certificate is compared with the clock. */
  lookEveryMs: 5000,
  /** First delay after a failed renewal. It doubles up to one of the following. */
  retryMinMs: 1000,
  /** Maximum delay while the certificate is valid. */
  retryValidMaxMs: 60_000,
  /** Maximum delay while it is not. A node may need its own certificate and then that of HTTPS within a minute. */
  retryInvalidMaxMs: 10_000,
} as const;

export interface Life {
  readonly fromMs: number;
  readonly toMs: number;
}

/** Returns the life of the first certificate in a PEM text. */
export function lifeOfChain(chain: string): Life {
  const { validFrom, validTo } = new X509Certificate(chain);
  return { fromMs: Date.parse(validFrom), toMs: Date.parse(validTo) };
}

export function isValidAt({ fromMs, toMs }: Life, nowMs: number): boolean {
  return fromMs <= nowMs && nowMs < toMs;
}

export interface CertificateKeeperOptions {
  /** Names the certificate in the status, for example `the certificate for HTTPS`. */
  readonly title: string;
  readonly clock: Clock;
  /** Fraction of its lifetime after which the certificate is renewed. */
  readonly renewAfter: number;
  /** Returns undefined while there is no certificate to keep. Only `renew` asks for one then. */
  readonly life: () => Life | undefined;
  /** Gets a new certificate and puts it to use. @throws the reason for a failure; the renewal is retried */
  readonly renew: () => Promise<unknown>;
  readonly onFailure?: (error: unknown) => void;
}

/** By clock, because every keeper gets the clock of the agent or server for which it works. */
const keepers = new WeakMap<Clock, Set<CertificateKeeper>>();

/** Returns a problem for each certificate that is kept with this clock and is not valid now. */
export function invalidCertificates(clock: Clock): readonly Problem[] {
  return [...(keepers.get(clock) ?? [])].flatMap((keeper) => keeper.problem ?? []);
}

export class CertificateKeeper {
  readonly #options: CertificateKeeperOptions;
  readonly #runner: Runner;
  #isWanted = false;
  /** Consecutive renewals that failed, or whose result was due at once because the issuer's clock differs. */
  #attempts = 0;
  /** Monotonic time at which the last of them ended. */
  #attemptedAtMs = 0;

  /** Takes its first look after the caller's current turn. */
  constructor(options: CertificateKeeperOptions) {
    const { title, clock } = options;
    this.#options = options;
    this.#runner = new Runner({
      action: `renew ${title}`,
      clock,
      pass: () => this.#look(),
      intervalMs: keeperLimits.lookEveryMs,
    });
    keepers.set(clock, (keepers.get(clock) ?? new Set<CertificateKeeper>()).add(this));
    this.#runner.start(0);
  }

  get problem(): Problem | undefined {
    const { title, clock } = this.#options;
    const life = this.#options.life();
    const nowMs = clock.wallMs();
    if (!life || isValidAt(life, nowMs)) return undefined;
    return { code: "certificate-invalid", facts: { title, isEarly: nowMs < life.fromMs } };
  }

  /** Renews now, whatever the certificate's age, and again until that succeeds. Resolves after the first attempt. */
  renew(): Promise<void> {
    this.#isWanted = true;
    this.#attempts = 0;
    this.#runner.request();
    return this.#runner.caughtUp();
  }

  /** Looks at the certificate without waiting for the interval. */
  look(): void {
    this.#runner.request();
  }

  /** Starts no further renewal. */
  stop(): void {
    keepers.get(this.#options.clock)?.delete(this);
    this.#runner.stop();
  }

  /** Stops, and resolves when a renewal in progress has ended. */
  close(): Promise<void> {
    this.stop();
    return this.#runner.close();
  }

  async #look(): Promise<void> {
    const { clock, renew, onFailure } = this.#options;
    if (!this.#isDue()) this.#attempts = 0;
    else if (this.#waitMs() <= 0) {
      const wasWanted = this.#isWanted;
      this.#isWanted = false;
      this.#attempts++;
      try {
        await renew();
      } catch (error) {
        this.#isWanted ||= wasWanted;
        if (!this.#runner.isClosed) onFailure?.(error);
      }
      this.#attemptedAtMs = clock.monotonicMs();
      // A result that is due at once shows that two clocks differ, so it is replaced even if this clock then catches up.
      if (this.#isDue()) this.#isWanted = true;
      else this.#attempts = 0;
    }
    if (this.#attempts > 0) this.#runner.requestIn(Math.max(0, this.#waitMs()));
  }

  #isDue(): boolean {
    const { clock, renewAfter } = this.#options;
    const life = this.#options.life();
    if (this.#isWanted || !life) return this.#isWanted;
    const { fromMs, toMs } = life;
    return !isValidAt({ fromMs, toMs: fromMs + (toMs - fromMs) * renewAfter }, clock.wallMs());
  }

  /** Returns the time until the next attempt may begin. */
  #waitMs(): number {
    if (this.#attempts === 0) return 0;
    const { clock } = this.#options;
    const { retryMinMs, retryValidMaxMs, retryInvalidMaxMs } = keeperLimits;
    const life = this.#options.life();
    const maxMs = life && isValidAt(life, clock.wallMs()) ? retryValidMaxMs : retryInvalidMaxMs;
    return this.#attemptedAtMs + backoffMs(retryMinMs, maxMs, this.#attempts - 1) - clock.monotonicMs();
  }
}
