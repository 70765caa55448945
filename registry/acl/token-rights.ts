/**
 * Maps secrets to rights, in processes that hold the registry. Rights are compiled once per token and cached until
 * any ACL record changes, so that a revoked token or role fails on the next request.
 *
 * Always holds: unreadable rules deny access. If a policy's rules do not parse, all tokens with that policy lose
 * every right. A token ends at its expiry and with its auth method, whether or not its record is deleted yet.
 */
import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import type { Compare } from "../../store/index.ts";
import { recordKey } from "./acl-codec.ts";
import {
  anonymousSecret,
  anonymousTokenId,
  type PolicyEntry,
  type RoleEntry,
  type TokenEntry,
} from "./acl-model.ts";
import type { AclReads } from "./acl-state.ts";
import { parseRules } from "./parse-rules.ts";
import { hasExpired, Rights } from "./rights.ts";
import { syntheticPolicies } from "./templates.ts";

/** Maximum number of tokens with cached rights; beyond it, the oldest cache entry is dropped. */
export const rightsCachedMax = 4096;

/** Comparing more records in a write would cost the store more than a confirmation before it. */
const basisRecordsMax = 8;

export class TokenRights {
  readonly #acl: AclReads;
  readonly #datacenter: string;
  readonly #defaultAccess: "deny" | "write";
  readonly #clock: Clock;
  readonly #cached = new Map<string, Rights>();
  #version = -1;

  constructor(acl: AclReads, datacenter: string, defaultPolicy: "allow" | "deny", clock: Clock) {
    this.#acl = acl;
    this.#datacenter = datacenter;
    this.#defaultAccess = defaultPolicy === "allow" ? "write" : "deny";
    this.#clock = clock;
  }

  /** "" stands for the anonymous token. @throws REGISTRY_TOKEN_UNKNOWN */
  of(secret: string): Rights {
    const { version } = this.#acl;
    if (this.#version !== version) this.#cached.clear();
    this.#version = version;
    const cached = this.#cached.get(secret);
    if (cached && !hasExpired(cached.spec, this.#clock)) return cached;
    const rights = this.#compile(this.tokenOf(secret));
    if (this.#cached.size >= rightsCachedMax) {
      const [oldest = ""] = this.#cached.keys();
      this.#cached.delete(oldest);
    }
    this.#cached.set(secret, rights);
    return rights;
  }

  /** "" stands for the anonymous token. @throws REGISTRY_TOKEN_UNKNOWN */
  tokenOf(secret: string): TokenEntry {
    const token = this.#acl.tokens.find(secret || anonymousSecret);
    if (token && isValidToken(token, this.#acl, this.#clock)) return token;
    if (this.#acl.isBootstrapped) throw unknownSecret();
    throw new FabricError(
      "REGISTRY_TOKEN_UNKNOWN",
      "ACL system must be bootstrapped before making any requests that require authorization: ACL not found",
    );
  }

  #compile(token: TokenEntry): Rights {
    const { id, createdAtMs, expiresAtMs } = token;
    const holder = {
      accessor: id === anonymousTokenId ? "" : id,
      ...(expiresAtMs !== undefined && { expiresAtMs, createdAtMs }),
    };
    try {
      const { roles, policies } = expandToken(token, this.#acl);
      const rules = policies
        .filter(({ datacenters }) => datacenters.length === 0 || datacenters.includes(this.#datacenter))
        .flatMap((policy) => parseRules(policy.rules));
      return new Rights(
        { ...holder, defaultAccess: this.#defaultAccess, rules },
        this.#basisOf(token, roles),
      );
    } catch {
      return new Rights({ ...holder, defaultAccess: "deny", rules: [] });
    }
  }

  /** Includes the records that are named but absent, because one that appears may deny something. */
  #basisOf(token: TokenEntry, roles: readonly RoleEntry[]): readonly Compare[] | undefined {
    const keys = new Set([
      recordKey("tokens", token.id),
      ...(token.authMethod === undefined ? [] : [recordKey("authMethods", token.authMethod)]),
      ...token.roles.map((id) => recordKey("roles", id)),
      ...[token, ...roles].flatMap(({ policies }) => policies).map((id) => recordKey("policies", id)),
    ]);
    if (keys.size > basisRecordsMax) return undefined;
    return [...keys].map((key) => ({ key, modRevision: this.#acl.revisionOf(key) }));
  }
}

export function isValidToken(token: TokenEntry, { authMethods }: AclReads, clock: Clock): boolean {
  if (hasExpired(token, clock)) return false;
  return token.authMethod === undefined || authMethods.get(token.authMethod) !== undefined;
}

/** Returns the roles of a token, and the policies that it has directly or through them. @throws REGISTRY_INVALID */
export function expandToken(
  token: TokenEntry,
  acl: AclReads,
): { roles: RoleEntry[]; policies: PolicyEntry[] } {
  const roles = token.roles.flatMap((id) => acl.roles.get(id) ?? []);
  const holders = [token, ...roles];
  const stored = holders.flatMap(({ policies }) => policies).flatMap((id) => acl.policies.get(id) ?? []);
  return { roles, policies: [...new Set(stored), ...holders.flatMap(syntheticPolicies)] };
}

/** Clients compare the whole text to decide whether to log in again. */
export function unknownSecret(): FabricError {
  return new FabricError("REGISTRY_TOKEN_UNKNOWN", "ACL not found");
}
