/** Advances a rotation of the authority and deletes ended tokens and keys of nodes. One server does this for all. */
import { type Clock, Runner } from "../../base/clock/index.ts";
import type { Ages } from "../../store/index.ts";
import { type RotationStep, stepOf } from "./authority-state.ts";
import type { CertificateIssuer } from "./certificate-issuer.ts";

export interface AuthorityRotationOptions {
  readonly issuer: CertificateIssuer;
  readonly clock: Clock;
  readonly ages: Ages;
  readonly onStep: (step: RotationStep) => void;
  readonly onFailure: (error: unknown) => void;
}

const pollIntervalMs = 5000;
const pollsPerCleanup = 720;

export class AuthorityRotation extends Runner {
  constructor({ issuer, clock, ages, onStep, onFailure }: AuthorityRotationOptions) {
    let polls = 0;
    const pass = async () => {
      const after = await issuer.authorities.advance(ages);
      if (after) onStep(stepOf(after));
      if (polls++ % pollsPerCleanup === 0)
        await Promise.all([issuer.dropEnded(ages), issuer.tokens.dropEnded(ages)]);
    };
    const action = "continue the rotation of the certificate authority";
    super({ action, clock, pass, intervalMs: pollIntervalMs, onFailure });
    this.start();
  }
}
