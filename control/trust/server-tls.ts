/**
 * TLS options for a node's connection to a server, for `node:tls`: the trusted authority, the node's certificate, and
 * the check that the peer is a server. Host names and addresses are not checked.
 */
import { X509Certificate } from "node:crypto";
import { type checkServerIdentity, createSecureContext, type SecureContext } from "node:tls";
import { FabricError } from "../../base/errors/index.ts";
import type { NodeCertificate } from "./identity-files.ts";
import { identityOf } from "./peer-identity.ts";

export interface ServerTls {
  readonly secureContext: SecureContext;
  readonly checkServerIdentity: typeof checkServerIdentity;
  readonly rejectUnauthorized: boolean;
}

/** Sent instead of an address, which must not be sent as a name (RFC 6066 section 3). */
export const serverName = "server.heddle";

/** The name in ALPN of the links between servers (../server/calls/revision-link.ts). */
export const revisionsProtocol = "revisions/1";

export function serverTls(authority: string, own?: Pick<NodeCertificate, "key" | "chain">): ServerTls {
  return {
    secureContext: createSecureContext({ ca: authority, ...(own && { key: own.key, cert: own.chain }) }),
    checkServerIdentity: (server, peer) =>
      identityOf(new X509Certificate(peer.raw))?.kind === "server" ? undefined : notAServer(server),
    rejectUnauthorized: true,
  };
}

/** Accepts any server. Only for fetching its authorities, which the caller then compares with a join token. */
export function unverifiedTls(): ServerTls {
  return {
    secureContext: createSecureContext({ ca: [] }),
    checkServerIdentity: () => undefined,
    rejectUnauthorized: false,
  };
}

function notAServer(server: string): FabricError {
  return new FabricError(
    "CONTROL_IDENTITY_REFUSED",
    `connect to ${server}: its certificate does not belong to a server of this fabric`,
    { fix: "check the address", details: { server } },
  );
}
