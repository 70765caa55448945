/**
 * Auth methods of type `jwt` (RFC 7519, RFC 8725). `jose` checks signature, times, issuer and audience.
 *
 * Always holds: only public-key algorithms are accepted, and no JWT is valid for ever.
 */
import {
  decodeJwt,
  decodeProtectedHeader,
  errors,
  type JWTPayload,
  type JWTVerifyOptions,
  jwtVerify,
} from "jose";
import { FabricError } from "../../../base/errors/index.ts";
import type { BodyFields } from "../../http/body-fields.ts";
import { readSigningKeys, type SigningKeys, signingKeyFields } from "./signing-keys.ts";
import { invalidMethod, loginDenied, type Verifier } from "./verifier.ts";

/** A misspelt `BoundIssuer` would accept every issuer, so other fields are refused. */
const fields = new Set([
  ...signingKeyFields,
  "jwtsupportedalgs",
  "boundissuer",
  "boundaudiences",
  "claimmappings",
  "listclaimmappings",
  "clockskewleeway",
  "expirationleeway",
]);
const knownAlgorithms = "RS256 RS384 RS512 PS256 PS384 PS512 ES256 ES384 ES512 EdDSA".split(" ");

/** @throws API_BAD_REQUEST */
export function jwtVerifier(config: BodyFields): Verifier {
  config.refuseUnknown(fields);
  const keys = readSigningKeys(config);
  const options = readOptions(config, keys);
  const values = readMappings(config, "ClaimMappings");
  const lists = readMappings(config, "ListClaimMappings");
  const absent = {
    value: Object.fromEntries(values.map(([, name]) => [name, ""])),
    list: Object.fromEntries(lists.map(([, name]) => [name, []])),
  };
  return {
    variables: values.map(([, name]) => `value.${name}`),
    async verify(jwt, nowMs) {
      const claims = await verifiedClaims(jwt, keys, { ...options, currentDate: new Date(nowMs) }).catch(
        refuse,
      );
      if (!options.audience && claims.aud !== undefined)
        throw loginDenied("the JWT has an audience, but the auth method has no BoundAudiences");
      const present = (mappings: readonly [string, string][]) =>
        mappings
          .map(([path, name]) => ({ path, name, claim: claimAt(claims, path) ?? undefined }))
          .filter(({ claim }) => claim !== undefined);
      const listOf = (claim: unknown, path: string) => [claim].flat().map((item) => claimText(item, path));
      const attributes = {
        value: Object.fromEntries(
          present(values).map(({ path, name, claim }) => [name, claimText(claim, path)]),
        ),
        list: Object.fromEntries(present(lists).map(({ path, name, claim }) => [name, listOf(claim, path)])),
      };
      return { attributes, absent };
    },
  };
}

function readOptions(config: BodyFields, keys: SigningKeys): JWTVerifyOptions {
  const algorithms = config.texts("jwtsupportedalgs") ?? [];
  if (algorithms.some((name) => !knownAlgorithms.includes(name)))
    throw invalidMethod(`JWTSupportedAlgs must be among ${knownAlgorithms.join(", ")}`);
  const issuer = config.text("boundissuer") || keys.issuer;
  if (keys.issuer && issuer !== keys.issuer)
    throw invalidMethod("BoundIssuer must equal OIDCDiscoveryURL; omit it");
  const audience = config.texts("boundaudiences") ?? [];
  // As in Consul, 0 selects the default and a negative duration means none.
  const seconds = (field: string, defaultMs: number) =>
    Math.max(1, config.durationMs(field) || defaultMs) / 1000;
  return {
    algorithms: algorithms.length > 0 ? algorithms : knownAlgorithms,
    clockTolerance: Math.floor(seconds("clockskewleeway", 60_000)),
    maxTokenAge: seconds("expirationleeway", 150_000),
    ...(issuer && { issuer }),
    ...(audience.length > 0 && { audience }),
  };
}

/** Returns pairs of claim and attribute. */
function readMappings(config: BodyFields, field: string): [string, string][] {
  const pairs = Object.entries(config.textMap(field.toLowerCase()) ?? {});
  if (new Set(pairs.map(([, name]) => name)).size < pairs.length)
    throw invalidMethod(`${field} maps two claims to the same name`);
  return pairs;
}

async function verifiedClaims(
  jwt: string,
  keys: SigningKeys,
  options: JWTVerifyOptions,
): Promise<JWTPayload> {
  // The maximum age applies only in place of `exp`.
  const { maxTokenAge: _, ...anyAge } = options;
  const checks = decodeJwt(jwt).exp === undefined ? options : anyAge;
  for (const key of await keys.candidates(decodeProtectedHeader(jwt))) {
    try {
      return (await jwtVerify(jwt, key, checks)).payload;
    } catch (error) {
      // Claims are checked after the signature, so this was the right key.
      if (error instanceof errors.JWTExpired || error instanceof errors.JWTClaimValidationFailed) throw error;
    }
  }
  throw loginDenied("no key and algorithm of the auth method match the signature of the JWT");
}

function refuse(error: unknown): never {
  if (error instanceof FabricError) throw error;
  throw loginDenied(
    error instanceof errors.JOSEError
      ? `the JWT is refused: ${error.message}`
      : "the bearer token is not a JWT",
  );
}

/** @param path is the name of a claim, or a JSON pointer (RFC 6901) */
function claimAt(claims: JWTPayload, path: string): unknown {
  const unescaped = (name: string) => name.replaceAll("~1", "/").replaceAll("~0", "~");
  let value: unknown = claims;
  for (const name of path.startsWith("/") ? path.slice(1).split("/").map(unescaped) : [path])
    value = value instanceof Object && Object.hasOwn(value, name) ? Reflect.get(value, name) : undefined;
  return value;
}

function claimText(value: unknown, path: string): string {
  if (typeof value === "string") return value;
  // JSON has rounded larger numbers, so two ids could become the same.
  if (typeof value === "boolean" || Number.isSafeInteger(value)) return JSON.stringify(value);
  throw loginDenied(`the claim ${JSON.stringify(path)} is not a string, an integer or a boolean`);
}
