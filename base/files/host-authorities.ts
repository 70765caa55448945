/**
 * The trust of every TLS client of a foreign server. A configured authority may be an intermediate one, as in Go's
 * programs; Node would insist on a root.
 *
 * Without a configured authority, those of the host are added. Node trusts only its built-in
 * list, so a certificate signed by a company's own authority fails although curl accepts it. Node's `--use-system-ca`
 * costs every process 30 ms of CPU at startup and reads the list once. Here only the first TLS client pays, and a
 * changed list is read again.
 *
 * Invariant: authorities are added, never removed. Nothing happens if the host has no list, or in Node before
 * 22.19 and 24.5, which cannot change its default.
 */
import { readFileSync, statSync } from "node:fs";

/** Paths on Debian and Alpine, Fedora and RHEL, SUSE, and others. */
const bundles = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
  "/etc/ssl/ca-bundle.pem",
  "/etc/ssl/cert.pem",
];
const certificate = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

let nodeAuthorities: readonly string[] | undefined;
let versionRead = "";

export interface TlsTrust {
  readonly ca?: string | Buffer;
  readonly allowPartialTrustChain?: true;
}

/**
 * Returns the options of node:tls that verify a server. Call it for each connection: it costs one `stat` while the
 * host's list is unchanged.
 * @param authority PEM; default: the authorities of the host
 */
export function tlsTrust(authority?: string | Buffer): TlsTrust {
  if (authority !== undefined) return { ca: authority, allowPartialTrustChain: true };
  trustHostAuthorities();
  return {};
}

function trustHostAuthorities(): void {
  const found = findBundle();
  if (!found || found.version === versionRead) return;
  // Loaded on demand because most commands need no TLS. A named import would fail in older versions, which lack the
  // second function.
  const tls = process.getBuiltinModule("node:tls");
  if (typeof tls.setDefaultCACertificates !== "function") return;
  versionRead = found.version;
  nodeAuthorities ??= tls.getCACertificates("default");
  const known = new Set(nodeAuthorities.map(withoutSpace));
  const added = readBundle(found.path).filter((pem) => !known.has(withoutSpace(pem)));
  tls.setDefaultCACertificates([...nodeAuthorities, ...added]);
}

function findBundle(): { readonly path: string; readonly version: string } | undefined {
  const own = process.env["SSL_CERT_FILE"];
  for (const path of own ? [own] : bundles) {
    try {
      const { ino, mtimeMs, size } = statSync(path);
      return { path, version: `${path} ${ino} ${mtimeMs} ${size}` };
    } catch {
      // The list has another path on this distribution.
    }
  }
  return undefined;
}

/** Skips unreadable entries, as curl does: a single one would make Node reject the whole list. */
function readBundle(path: string): readonly string[] {
  const { X509Certificate } = process.getBuiltinModule("node:crypto");
  try {
    return (readFileSync(path, "utf8").match(certificate) ?? []).filter((pem) => {
      try {
        return new X509Certificate(pem) !== undefined;
      } catch {
        return false;
      }
    });
  } catch {
    return [];
  }
}

function withoutSpace(pem: string): string {
  return pem.replaceAll(/\s/g, "");
}
