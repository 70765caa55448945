/** The contract of a type of auth method: it turns a bearer token into an identity, or refuses it. */
import { FabricError } from "../../../base/errors/index.ts";
import { badRequest } from "../../http/query.ts";

export const loginLimits = {
  /** Bearer token of a login. */
  bearerBytesMax: 64 * 1024,
  /** Logins being verified per auth method; more get 429. */
  loginsInFlightMax: 256,
  /**
   * One request to an identity provider, the name lookup included.
   *
   * Includes the name lookup, which waits 5 s for each silent name server.
   */
  providerTimeoutMs: 20_000,
  /** Response of an identity provider. */
  providerBytesMax: 1024 * 1024,
  /** Age of a cached key set of a JWT issuer. */
  signingKeysTtlMs: 600_000,
  /** Minimum age of a key set before an unknown key id causes another request. */
  signingKeysRetryMs: 30_000,
} as const;

/** By group, such as `{ value: { team: "shop" }, list: { groups: ["dev"] } }`. */
type Attributes = Readonly<Record<string, Readonly<Record<string, string | readonly string[]>>>>;

export interface Identity {
  readonly attributes: Attributes;
  /** The empty values with which a selector compares attributes that the method knows and the identity lacks. */
  readonly absent?: Attributes;
}

export interface Verifier {
  /** Attributes that binding rules may use in names, such as `value.team`. */
  readonly variables: readonly string[];
  /** @throws REGISTRY_PERMISSION_DENIED, API_PROVIDER_FAILED */
  verify(bearerToken: string, nowMs: number): Promise<Identity>;
}

export function loginDenied(reason: string): FabricError {
  return new FabricError("REGISTRY_PERMISSION_DENIED", `Permission denied: ${reason}`);
}

export function invalidMethod(reason: string): FabricError {
  return badRequest(`Invalid Auth Method: ${reason}`);
}
