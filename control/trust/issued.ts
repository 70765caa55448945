/**
 * The servers' record of a node's last certificate. It is sufficient to recognize the node after the certificate has
 * expired, and to track a rotation.
 */
import { boundTo } from "./join-token.ts";

export interface IssuedRecord {
  readonly generation: number;
  /**
   * Fingerprints of the certificate's key and of the key used to renew it. If the node crashes during a renewal, it may
   * have either. See `boundTo`.
   */
  readonly keys: readonly string[];
  readonly untilMs: number;
  /** Fingerprint of the authority that signed it. */
  readonly by: string;
  /** Fingerprints of the authorities that were sent to the node as trusted. */
  readonly believes: readonly string[];
  /** The join token that it was issued for; absent after a renewal. */
  readonly tokenId?: string;
  /** The tenant to which the node belongs. */
  readonly tenant?: string;
}

/** Reason for refusing a new certificate to a node with `key`; "unknown" reveals nothing to an attacker who guesses. */
export type ReturnRefusal = "unknown" | "revoked";

/** Ignores `untilMs`, which a clock that was behind may have written. The right to return ends with the record. */
export function checkReturn(
  record: IssuedRecord | undefined,
  generation: number,
  key: string,
): ReturnRefusal | undefined {
  if (!record?.keys.includes(boundTo(record.tenant, key))) return "unknown";
  return record.generation === generation ? undefined : "revoked";
}
