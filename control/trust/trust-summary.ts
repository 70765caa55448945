/**
 * The content of the view `trust`: the authorities as sent to every agent, so that it knows when to renew. It contains
 * no secret.
 */
import { type AuthorityState, trustedAuthorities } from "./authority-state.ts";
import { fingerprintOf } from "./join-token.ts";

/** Fingerprints. */
export interface TrustSummary {
  readonly signs: string;
  readonly believed: readonly string[];
}

export function trustSummary(state: AuthorityState): TrustSummary {
  const trusted = trustedAuthorities(state).map(fingerprintOf);
  return { signs: trusted[0] ?? "", believed: trusted };
}
