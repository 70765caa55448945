/**
 * The identity in a peer's certificate: one URI in SPIFFE's form, `spiffe://<fabric>/node/<name>/<generation>` or
 * `spiffe://<fabric>/server/<name>`. A link from another datacenter has the form of a node, with `link` for `node`.
 *
 * The node of a tenant has the further path `/tenant/<tenant>`.
 *
 * A revocation increments the node's generation. Certificates of an earlier generation are refused, whatever any clock
 * says.
 *
 * Source: SPIFFE-ID.md and X509-SVID.md of the SPIFFE project (one URI SAN, no query, no fragment).
 */
import type { X509Certificate } from "node:crypto";

export type PeerIdentity =
  | {
      readonly kind: "node";
      readonly fabric: string;
      readonly name: string;
      readonly generation: number;
      readonly tenant?: string;
    }
  | { readonly kind: "link"; readonly fabric: string; readonly name: string; readonly generation: number }
  | { readonly kind: "server"; readonly fabric: string; readonly name: string };

/** The first generations of ephemeral nodes. No ordinary node is revoked that often, and all have nine digits. */
export const ephemeralGenerations = { min: 100_000_000, max: 999_000_000 } as const;

export function isEphemeralIdentity(identity: PeerIdentity | undefined): boolean {
  return identity?.kind === "node" && identity.generation >= ephemeralGenerations.min;
}

export function tenantOfIdentity(identity: PeerIdentity | undefined): string | undefined {
  return identity?.kind === "node" ? identity.tenant : undefined;
}

const form =
  /^spiffe:\/\/([a-z0-9-]{1,64})\/(?:(node|link)\/([^/?#]{1,255})\/(\d{1,9})(?:\/tenant\/([a-z0-9]{1,31}))?|server\/([^/?#]{1,255}))$/;
const uriName = /^URI:(.*)$/;

export function printIdentity(identity: PeerIdentity): string {
  const { kind, fabric, name } = identity;
  const path = `spiffe://${fabric}/${kind}/${encodeURIComponent(name)}`;
  if (identity.kind === "server") return path;
  const tenant = tenantOfIdentity(identity);
  return `${path}/${identity.generation}${tenant ? `/tenant/${tenant}` : ""}`;
}

/** Returns undefined if the URI is not an identity of a fabric. */
export function parseIdentity(uri: string): PeerIdentity | undefined {
  const [, fabric, kind, node, generation, tenant, server] = form.exec(uri) ?? [];
  if (fabric === undefined) return undefined;
  const name = decoded(node ?? server ?? "");
  if (name === undefined) return undefined;
  if (node === undefined) return { kind: "server", fabric, name };
  const holder = { fabric, name, generation: Number(generation) };
  return kind === "link" ? { kind, ...holder } : { kind: "node", ...holder, ...(tenant && { tenant }) };
}

/** Returns the identity in a verified certificate; undefined unless it names exactly one. */
export function identityOf(certificate: Pick<X509Certificate, "subjectAltName">): PeerIdentity | undefined {
  const names = certificate.subjectAltName?.split(", ") ?? [];
  const [uri, ...more] = names.map((name) => uriName.exec(name)?.[1]);
  return uri === undefined || more.length > 0 ? undefined : parseIdentity(uri);
}

function decoded(text: string): string | undefined {
  try {
    return decodeURIComponent(text);
  } catch {
    return undefined;
  }
}
