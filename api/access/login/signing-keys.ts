/**
 * The public keys of a JWT issuer: listed in the auth method, at the URL of a key set (RFC 7517), or found by OpenID
 * Connect Discovery. Keys and URLs in a JWT's own header are never used.
 */
import { createPublicKey, type KeyObject } from "node:crypto";
import { type CryptoKey, createRemoteJWKSet, customFetch, errors, type JWSHeaderParameters } from "jose";
import * as z from "zod";
import type { BodyFields } from "../../http/body-fields.ts";
import { askProvider, below, type Provider, providerFailed, readProvider } from "./provider.ts";
import { invalidMethod, loginLimits } from "./verifier.ts";

export interface SigningKeys {
  /** Set with discovery, where the URL is also the name of the issuer. */
  readonly issuer?: string;
  /** Returns the keys that may have signed a JWT with this header. @throws API_PROVIDER_FAILED */
  candidates(header: JWSHeaderParameters): Promise<readonly (KeyObject | CryptoKey)[]>;
}

export const signingKeyFields = [
  "jwtvalidationpubkeys",
  "jwksurl",
  "jwkscacert",
  "oidcdiscoveryurl",
  "oidcdiscoverycacert",
];

const keySetSchema = z.object({ keys: z.array(z.looseObject({})) });
const discoverySchema = z.object({ issuer: z.string(), jwks_uri: z.url() });

/** @throws API_BAD_REQUEST */
export function readSigningKeys(config: BodyFields): SigningKeys {
  const listed = (config.texts("jwtvalidationpubkeys") ?? []).map(publicKeyOf);
  const keySet = readProvider(config, "JWKSURL", "JWKSCACert");
  const issuer = readProvider(config, "OIDCDiscoveryURL", "OIDCDiscoveryCACert");
  if ([listed[0], keySet, issuer].filter(Boolean).length !== 1)
    throw invalidMethod("exactly one of JWTValidationPubKeys, JWKSURL and OIDCDiscoveryURL must be set");
  if (keySet) return remoteKeys(keySet.url, async () => keySet);
  if (issuer) return { ...remoteKeys(issuer.url, () => discoverKeySet(issuer)), issuer: issuer.url };
  return { candidates: async () => listed };
}

function publicKeyOf(pem: string): KeyObject {
  // Node.js would accept it, and every client with `acl = "read"` could then sign tokens.
  if (pem.includes("PRIVATE KEY"))
    throw invalidMethod("JWTValidationPubKeys contains a private key; use its public key");
  try {
    return createPublicKey(pem);
  } catch {
    throw invalidMethod("JWTValidationPubKeys must be public keys in PEM format");
  }
}

function remoteKeys(url: string, locate: () => Promise<Provider>): SigningKeys {
  const keyOf = createRemoteJWKSet(new URL(url), {
    cacheMaxAge: loginLimits.signingKeysTtlMs,
    cooldownDuration: loginLimits.signingKeysRetryMs,
    [customFetch]: async () => Response.json(await askProvider(await locate(), keySetSchema)),
  });
  return {
    async candidates(header) {
      try {
        return [await keyOf(header)];
      } catch (error) {
        if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error;
        const keys: CryptoKey[] = [];
        for await (const key of error) keys.push(key);
        return keys;
      }
    },
  };
}

async function discoverKeySet(provider: Provider): Promise<Provider> {
  const { issuer, jwks_uri: url } = await askProvider(
    below(provider, "/.well-known/openid-configuration"),
    discoverySchema,
  );
  if (issuer !== provider.url) throw providerFailed("names an issuer other than OIDCDiscoveryURL");
  if (provider.url.startsWith("https:") && !url.startsWith("https:"))
    throw providerFailed("offers its keys without HTTPS");
  return { ...provider, url };
}
