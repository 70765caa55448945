/** Client side of HTTPS. TLS is loaded on demand, because commands that use a socket do not need it. */
import { isIP } from "node:net";
import type { Duplex } from "node:stream";
import { tlsTrust } from "../../base/files/index.ts";

/** All values are PEM. Defaults are Node's: the system's root certificates, and the address as server name. */
export interface ClientTls {
  readonly authority?: string;
  readonly cert?: string;
  readonly key?: string;
  /** Expected name in the certificate, also sent as SNI (RFC 6066 section 3). */
  readonly serverName?: string;
  /** False: accepts any certificate. */
  readonly verify?: boolean;
}

export async function tlsConnector(
  where: { readonly host: string; readonly port: number },
  { authority, cert, key, serverName, verify = true }: ClientTls,
): Promise<() => Duplex> {
  const { connect } = await import("node:tls");
  // SNI does not allow IP addresses.
  const name = serverName ?? (isIP(where.host) === 0 ? where.host : undefined);
  return () =>
    connect({
      ...where,
      ALPNProtocols: ["http/1.1"],
      rejectUnauthorized: verify,
      ...(name !== undefined && { servername: name }),
      ...(verify && tlsTrust(authority)),
      ...(cert !== undefined && { cert }),
      ...(key !== undefined && { key }),
    });
}

/**
 * Whether the code is from OpenSSL's certificate verification (x509_vfy), the OpenSSL library, or Node's check of the
 * name.
 */
export function isTlsFailure(errno: string): boolean {
  return /^(?:ERR_(?:TLS|SSL|OSSL)|CERT_|UNABLE_TO_|SELF_SIGNED_|DEPTH_ZERO_|EPROTO)/.test(errno);
}
