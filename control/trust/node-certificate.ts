/** Reads the facts of a node's own certificate. Pure. */
import { X509Certificate } from "node:crypto";
import { createRequest, type KeyPair } from "./authority.ts";
import { type Life, lifeOfChain } from "./certificate-keeper.ts";
import type { NodeCertificate } from "./identity-files.ts";
import { fingerprintOf } from "./join-token.ts";
import { identityOf, type PeerIdentity } from "./peer-identity.ts";

/** Creates a request signed with the node's current key. */
export function currentKeyPair({ key }: NodeCertificate): KeyPair {
  return { key, request: createRequest(key) };
}

/** Each in PEM. */
export function authoritiesOf({ authority }: NodeCertificate): readonly string[] {
  return authority.match(/-----BEGIN CERTIFICATE-----[\s\S]*?-----END CERTIFICATE-----/g) ?? [];
}

/** Fingerprint of the authority that signed the certificate, if it is still trusted. */
export function signerOf(current: NodeCertificate): string | undefined {
  const certificate = new X509Certificate(current.chain);
  const signer = authoritiesOf(current).find((each) =>
    certificate.verify(new X509Certificate(each).publicKey),
  );
  return signer === undefined ? undefined : fingerprintOf(signer);
}

export function nodeOf({ chain }: NodeCertificate): PeerIdentity | undefined {
  return identityOf(new X509Certificate(chain));
}

export function generationOf(certificate: NodeCertificate): number {
  const identity = nodeOf(certificate);
  return identity?.kind === "node" ? identity.generation : 0;
}

/** Every report of the node asks for these times. */
const lives = new WeakMap<NodeCertificate, Life>();

export function lifeOf(certificate: NodeCertificate): Life {
  const known = lives.get(certificate);
  if (known) return known;
  const life = lifeOfChain(certificate.chain);
  lives.set(certificate, life);
  return life;
}

/**
 * True if the certificate was issued during a rotation. Servers drop its authority once they have issued a successor. If a
 * crash or a lost reply kept that from the node, only its key still admits it.
 */
export function isFromRotation(certificate: NodeCertificate): boolean {
  return authoritiesOf(certificate).length > 1;
}
