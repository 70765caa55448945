/** Advances a rotation of the authority and removes nodes that may not return. One server does this for all. */
import type { Clock, Timer } from "../../base/clock/index.ts";
import { type RotationStep, stepOf } from "./authority-state.ts";
import type { CertificateIssuer } from "./certificate-issuer.ts";

export interface AuthorityRotationOptions {
  readonly issuer: CertificateIssuer;
  readonly clock: Clock;
  readonly onStep: (step: RotationStep) => void;
  readonly onFailure: (error: unknown) => void;
}

const pollIntervalMs = 5000;
const pollsPerCleanup = 720;

export class AuthorityRotation {
  readonly #options: AuthorityRotationOptions;
  #timer: Timer | undefined;
  #polls = 0;
  #polling: Promise<void> = Promise.resolve();

  constructor(options: AuthorityRotationOptions) {
    this.#options = options;
    this.#arm();
  }

  async close(): Promise<void> {
    this.#timer?.cancel();
    this.#timer = undefined;
    await this.#polling;
  }

  #arm(): void {
    this.#timer = this.#options.clock.setTimer(pollIntervalMs, () => {
      this.#polling = this.#poll()
        .catch(this.#options.onFailure)
        .finally(() => this.#timer && this.#arm());
    });
  }

  async #poll(): Promise<void> {
    const { issuer, onStep } = this.#options;
    const after = await issuer.authorities.advance();
    if (after) onStep(stepOf(after));
    if (this.#polls++ % pollsPerCleanup === 0) await issuer.dropEnded();
  }
}
