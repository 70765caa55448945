/**
 * Maps secrets to rights, in processes that hold the registry. Rights are compiled once per token and cached until
 * any ACL record changes, so that a revoked token or role fails on the next request.
 *
 * Always holds: unreadable rules deny access. If a policy's rules do not parse, all tokens with that policy lose
 * every right. So does a token of a removed tenant, or of two tenants. A token ends at its expiry and with its auth method, whether or not its record is deleted yet.
 */
import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { tenantsPrefix } from "../../base/tenancy/index.ts";
import type { Compare } from "../../store/index.ts";
import { recordKey } from "./acl-codec.ts";
import {
  anonymousSecret,
  anonymousTokenId,
  type PolicyEntry,
  type RoleEntry,
  type TemplateUse,
  type TokenEntry,
} from "./acl-model.ts";
import type { AclReads } from "./acl-state.ts";
import { parseRules } from "./parse-rules.ts";
import { hasExpired, Rights } from "./rights.ts";
import { syntheticPolicies } from "./templates.ts";
import { isSharable, tenantTemplate } from "./tenant-rules.ts";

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
    const refused = new Rights({ ...holder, defaultAccess: "deny", rules: [] });
    try {
      const { roles, policies } = expandToken(token, this.#acl);
      const rulesOf = (all: readonly PolicyEntry[]) =>
        all.filter((policy) => this.#appliesHere(policy)).flatMap((policy) => parseRules(policy.rules));
      const basis = this.#basisOf(token, roles);
      const uses = tenantUses(token, this.#acl);
      if (uses.length === 0)
        return new Rights({ ...holder, defaultAccess: this.#defaultAccess, rules: rulesOf(policies) }, basis);
      const [tenant, ...others] = new Set(
        uses.filter((use) => this.#appliesHere(use)).map(({ name }) => name),
      );
      if (tenant === undefined || others.length > 0 || !this.#acl.tenants.has(tenant)) return refused;
      const further = expandToken(token, this.#acl, (use) => use.template !== tenantTemplate).policies;
      const key = tenantsPrefix + tenant;
      return new Rights(
        { ...holder, defaultAccess: "deny", rules: rulesOf(further).filter(isSharable), tenant },
        basis && [...basis, { key, modRevision: this.#acl.revisionOf(key) }],
      );
    } catch {
      return refused;
    }
  }

  #appliesHere({ datacenters }: Pick<PolicyEntry, "datacenters">): boolean {
    return datacenters.length === 0 || datacenters.includes(this.#datacenter);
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
  takes: (use: TemplateUse) => boolean = () => true,
): { roles: RoleEntry[]; policies: PolicyEntry[] } {
  const roles = token.roles.flatMap((id) => acl.roles.get(id) ?? []);
  const holders = [token, ...roles];
  const stored = holders.flatMap(({ policies }) => policies).flatMap((id) => acl.policies.get(id) ?? []);
  const synthetic = holders.flatMap((holder) =>
    syntheticPolicies({ ...holder, templates: holder.templates.filter(takes) }),
  );
  return { roles, policies: [...new Set(stored), ...synthetic] };
}

/** Returns the templates that make a token a tenant's, its own and those of its roles. */
export function tenantUses(token: TokenEntry, acl: AclReads): TemplateUse[] {
  return [token, ...token.roles.flatMap((id) => acl.roles.get(id) ?? [])]
    .flatMap(({ templates }) => templates)
    .filter(({ template }) => template === tenantTemplate);
}

/** Clients compare the whole text to decide whether to log in again. */
export function unknownSecret(): FabricError {
  return new FabricError("REGISTRY_TOKEN_UNKNOWN", "ACL not found");
}
