/**
 * The join token that an operator copies from a server to a new node: `heddle1.<id>.<secret>.<fingerprint>`. The secret
 * admits the node. The fingerprint is that of the authority's key, so the node can verify its servers from the first
 * connection. The store has only the secret's SHA-256: 256 random bits need no slow hash. The token of a server begins
 * with `heddle1-server`, and an ephemeral one with `heddle1-ephemeral`.
 */
import { createHash, randomBytes, timingSafeEqual, X509Certificate } from "node:crypto";
import { FabricError } from "../../base/errors/index.ts";

export interface JoinToken {
  readonly id: string;
  readonly secret: string;
  /** See `fingerprintOf`. */
  readonly fingerprint: string;
  readonly isEphemeral?: true;
}

const version = "heddle1";
const serverVersion = "heddle1-server";
const ephemeralVersion = "heddle1-ephemeral";
const form = /^(heddle1(?:-ephemeral)?)\.([0-9a-f]{12})\.([A-Za-z0-9_-]{43})\.([A-Za-z0-9_-]{43})$/;

export function createToken(fingerprint: string): JoinToken {
  return {
    id: randomBytes(6).toString("hex"),
    secret: randomBytes(32).toString("base64url"),
    fingerprint,
  };
}

export function printToken({ id, secret, fingerprint, isEphemeral }: JoinToken, role?: "server"): string {
  const kind = isEphemeral ? ephemeralVersion : version;
  return [role ? serverVersion : kind, id, secret, fingerprint].join(".");
}

/** @throws CONTROL_TOKEN_INVALID; the message does not contain the text, which may be a secret */
export function parseToken(text: string): JoinToken {
  if (isServerToken(text))
    throw new FabricError(
      "CONTROL_TOKEN_INVALID",
      "read join token: it admits a server; give it to `heddle server` or `heddle up`, or create one without --role",
    );
  const [, kind, id, secret, fingerprint] = form.exec(text.trim()) ?? [];
  if (id === undefined || secret === undefined || fingerprint === undefined) {
    throw new FabricError(
      "CONTROL_TOKEN_INVALID",
      "read join token: the format is not heddle1.ID.SECRET.FINGERPRINT; copy the complete token from `heddle token create`",
    );
  }
  return { id, secret, fingerprint, ...(kind === ephemeralVersion && { isEphemeral: true }) };
}

export function isServerToken(text: string): boolean {
  return text.trim().startsWith(`${serverVersion}.`);
}

/** @throws CONTROL_TOKEN_INVALID */
export function parseServerToken(text: string): JoinToken {
  if (isServerToken(text)) return parseToken(text.replace(serverVersion, version));
  throw new FabricError(
    "CONTROL_TOKEN_INVALID",
    "read join token: it does not admit a server; create one with `heddle token create --role server`",
  );
}

/**
 * Returns the stored form of a digest that admits a tenant's node: that of a token's secret, or of the node's key. It equals
 * no digest of an ordinary node, so the node is not admitted as one if its record loses the tenant.
 */
export function boundTo(tenant: string | undefined, digest: string): string {
  return tenant === undefined ? digest : `${tenant}:${digest}`;
}

export function hashSecret(secret: string, tenant?: string): string {
  return boundTo(tenant, createHash("sha256").update(secret).digest("base64url"));
}

export function isSecret(secret: string, hash: string, tenant?: string): boolean {
  const a = Buffer.from(hashSecret(secret, tenant));
  const b = Buffer.from(hash);
  return a.length === b.length && timingSafeEqual(a, b);
}

/**
 * Returns the fingerprint of a certificate (PEM or DER) as in join tokens: SHA-256 of the public key
 * (SubjectPublicKeyInfo), base64url.
 */
export function fingerprintOf(certificate: string | Uint8Array): string {
  const { publicKey } = new X509Certificate(certificate);
  return createHash("sha256")
    .update(publicKey.export({ type: "spki", format: "der" }))
    .digest("base64url");
}
