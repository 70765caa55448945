/** The API's backends for the authority. Few requests need the one for tokens and certificates, so its code loads at the first. */
import type { AuthorityBackend, TrustBackend } from "../../api/index.ts";
import { type CertificateIssuer, trustedAuthorities } from "../../control/index.ts";
import type { TrustBackendOptions } from "./trust-backend.ts";

export function authorityBackend(issuer: CertificateIssuer): AuthorityBackend {
  return {
    revision: async () => (await issuer.authorities.now()).modRevision,
    onChange: (listener) => issuer.authorities.onChange(listener),
    async authorities() {
      const state = await issuer.authorities.state();
      const authorities = trustedAuthorities(state).map((certificate, index) => ({
        certificate,
        signs: index === 0,
      }));
      return { fabric: state.fabric, authorities };
    },
  };
}

export function lazyTrustBackend(options: TrustBackendOptions): TrustBackend {
  const open = async () => (await import("./trust-backend.ts")).trustBackend(options);
  return {
    backup: options.backup,
    createToken: async (spec) => (await open()).createToken(spec),
    tokens: async () => (await open()).tokens(),
    removeToken: async (id) => (await open()).removeToken(id),
    revokeNode: async (node) => (await open()).revokeNode(node),
    relays: async () => (await open()).relays(),
    allowRelays: async (nodes) => (await open()).allowRelays(nodes),
    authorityStatus: async () => (await open()).authorityStatus(),
    rotateAuthority: async () => (await open()).rotateAuthority(),
    resetAuthority: async (signal) => (await open()).resetAuthority(signal),
  };
}
