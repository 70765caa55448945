/**
 * Leads the holder of an old join token to the current authority. At each rotation the previous authority signs the
 * fingerprint of the next one. Unlike a bridge certificate, that signature does not expire, and TLS does not accept it.
 */
import { createHash, createPublicKey, sign, verify } from "node:crypto";
import type { AuthorityRecord } from "./authority.ts";
import { fingerprintOf } from "./join-token.ts";

/** All fields are base64url. */
export interface Succession {
  /** SubjectPublicKeyInfo of the previous authority. */
  readonly key: string;
  /** Fingerprint of the next authority. */
  readonly next: string;
  readonly signature: string;
}

/** @param next PEM of the next authority */
export function signSuccession({ key }: AuthorityRecord, next: string): Succession {
  const fingerprint = fingerprintOf(next);
  return {
    key: createPublicKey(key).export({ type: "spki", format: "der" }).toString("base64url"),
    next: fingerprint,
    signature: sign("sha256", statementOf(fingerprint), key).toString("base64url"),
  };
}

/** Returns the steps, oldest first, from the authority with this fingerprint on. */
export function successionsSince(all: readonly Succession[], fingerprint: string): readonly Succession[] {
  const first = all.findIndex((step) => signerOf(step) === fingerprint);
  return first < 0 ? [] : all.slice(first);
}

/** Returns the fingerprint together with those of its successors. The steps may come from anybody. */
export function withSuccessors(fingerprint: string, steps: readonly Succession[]): readonly string[] {
  const line = [fingerprint];
  for (const step of steps) {
    if (signerOf(step) !== line.at(-1)) break;
    const key = createPublicKey({ key: Buffer.from(step.key, "base64url"), format: "der", type: "spki" });
    if (!verify("sha256", statementOf(step.next), key, Buffer.from(step.signature, "base64url"))) break;
    line.push(step.next);
  }
  return line;
}

function signerOf({ key }: Succession): string {
  return createHash("sha256").update(Buffer.from(key, "base64url")).digest("base64url");
}

function statementOf(next: string): Buffer {
  return Buffer.from(`Heddle authority succeeded by ${next}`);
}
