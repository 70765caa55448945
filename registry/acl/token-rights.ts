/**
 * Maps secrets to rights, in processes that hold the registry. Rights are compiled once per token and cached until
 * any ACL record changes, so that a revoked token or role fails on the next request.
 *
 * Always holds: unreadable rules deny access. If a policy's rules do not parse, all tokens with that policy lose
 * every right. So does a token of a removed tenant, or of two tenants. A token ends at its expiry, with its auth method and with
 * its creator, whether or not its record is deleted yet. A token that a tenant's token created has no policies of its own, so it is
 * never stronger than its creator is now.
 */
import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { tenantsPrefix } from "../../base/tenancy/index.ts";
import type { Compare } from "../../store/index.ts";
import { recordKey } from "./acl-codec.ts";
import {
  anonymousSecret,
  anonymousTokenId,
  type Grants,
  type PolicyEntry,
  type RoleEntry,
  readOnlyPolicyId,
  type TemplateUse,
  type TokenEntry,
  type TokenRecord,
} from "./acl-model.ts";
import type { AclReads } from "./acl-state.ts";
import { parsePolicies, parseRules } from "./parse-rules.ts";
import { hasExpired, Rights, type RightsSpec, unknownSecret } from "./rights.ts";
import { type Rule, stronger } from "./rule.ts";
import { dnsTemplate, policyTemplate, syntheticPolicies } from "./templates.ts";
import { tenantRights } from "./tenant-rights.ts";
import { tenantTemplate } from "./tenant-rules.ts";

/** Maximum number of tokens with cached rights; beyond it, the oldest cache entry is dropped. */
export const rightsCachedMax = 4096;

/** Levels of tokens that a tenant creates below a token from the operator. */
export const tokenDepthMax = 4;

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
      ...(id === anonymousTokenId &&
        this.#acl.hasDnsOwnRights && { nodeRules: parseRules(policyTemplate(dnsTemplate).rules) }),
    };
    const refused = new Rights({ ...holder, defaultAccess: "deny", rules: [] });
    try {
      const textsOf = (some: readonly PolicyEntry[]) =>
        some.filter((policy) => this.#appliesHere(policy)).map(({ rules }) => rules);
      const rulesOf = (some: readonly PolicyEntry[], all = some) =>
        parsePolicies(textsOf(some), textsOf(all));
      const lineage = lineageOf(token, this.#acl) ?? [];
      const basis = this.#basisOf(lineage);
      if (!token.team && tenantUses(token, this.#acl).length === 0) {
        const { policies } = expandToken(token, this.#acl);
        // Where the default allows everything, a rule `operator` only restricts.
        const isConsuls = ({ isFromConsul }: PolicyEntry) => isFromConsul && this.#defaultAccess === "deny";
        const own = policies.filter((policy) => !isConsuls(policy));
        const rules = withRulesOfConsul(
          rulesOf(own, policies),
          rulesOf(policies.filter(isConsuls), policies),
        );
        return new Rights({ ...holder, defaultAccess: this.#defaultAccess, ...rules }, basis);
      }
      // A changed role, or an update by an earlier release, may have taken a creator from its tenant.
      const [tenant, ...others] = new Set(lineage.map((each) => this.#tenantOf(each)));
      if (tenant === undefined || others.length > 0 || !this.#acl.tenants.has(tenant)) return refused;
      const further = rulesOf(furtherPolicies(lineage.at(-1) ?? token, this.#acl));
      const rights = tenantRights(
        tenant,
        further,
        lineage.some((each) => isReadOnly(each, this.#acl)),
      );
      const key = tenantsPrefix + tenant;
      return new Rights(
        { ...holder, defaultAccess: "deny", ...rights },
        basis && [...basis, { key, modRevision: this.#acl.revisionOf(key) }],
      );
    } catch {
      return refused;
    }
  }

  /** Returns undefined unless the token has exactly one tenant here. */
  #tenantOf(token: TokenEntry): string | undefined {
    const uses = tenantUses(token, this.#acl).filter((use) => this.#appliesHere(use));
    const [tenant, ...others] = new Set(uses.map(({ name }) => name));
    return others.length === 0 ? tenant : undefined;
  }

  #appliesHere({ datacenters }: Pick<PolicyEntry, "datacenters">): boolean {
    return datacenters.length === 0 || datacenters.includes(this.#datacenter);
  }

  /** Includes the records that are named but absent, because one that appears may deny something. */
  #basisOf(lineage: readonly TokenEntry[]): readonly Compare[] | undefined {
    const keys = new Set(
      lineage.flatMap((token) => [
        recordKey("tokens", token.id),
        ...(token.authMethod === undefined ? [] : [recordKey("authMethods", token.authMethod)]),
        ...token.roles.map((id) => recordKey("roles", id)),
        ...withRoles(token, this.#acl)
          .flatMap(({ policies }) => policies)
          .map((id) => recordKey("policies", id)),
      ]),
    );
    if (keys.size > basisRecordsMax) return undefined;
    return [...keys].map((key) => ({ key, modRevision: this.#acl.revisionOf(key) }));
  }
}

/** In Consul, the right `operator` tunes Raft. Here it also changes networks, which a move must not grant. */
function withRulesOfConsul(
  own: readonly Rule[],
  ofConsul: readonly Rule[],
): Pick<RightsSpec, "rules" | "consulOperator"> {
  const isOperator = ({ resource }: Rule) => resource === "operator";
  const all = [...own, ...ofConsul];
  if (!ofConsul.some(isOperator)) return { rules: all };
  const consulOperator = all
    .filter(isOperator)
    .map(({ access }) => access)
    .reduce(stronger);
  if (consulOperator === "deny") return { rules: all };
  return { rules: [...own, ...ofConsul.filter((rule) => !isOperator(rule))], consulOperator };
}

export function isValidToken(token: TokenEntry, acl: AclReads, clock: Clock): boolean {
  // A token expires no later than its creator.
  if (hasExpired(token, clock) || !lineageOf(token, acl)) return false;
  return token.authMethod === undefined || acl.authMethods.get(token.authMethod) !== undefined;
}

/** Returns the token, its creator, and so on up to the token that the operator created. Undefined if one of them is gone. */
export function lineageOf(token: TokenEntry, { tokens }: AclReads): readonly TokenEntry[] | undefined {
  const lineage = [token];
  for (let link = token.team?.creator; link;) {
    const creator = tokens.get(link.id);
    if (creator?.createdAtMs !== link.createdAtMs || lineage.length > tokenDepthMax) return undefined;
    lineage.push(creator);
    link = creator.team?.creator;
  }
  return lineage;
}

/** A token, or a role. */
export type GrantHolder = Grants & Partial<Pick<TokenRecord, "roles" | "team">>;

function withRoles(holder: GrantHolder, acl: AclReads): readonly [GrantHolder, ...RoleEntry[]] {
  return [holder, ...(holder.roles ?? []).flatMap((id) => acl.roles.get(id) ?? [])];
}

/** Returns the roles of a token, and the policies that it has directly or through them. @throws REGISTRY_INVALID */
export function expandToken(
  token: GrantHolder,
  acl: AclReads,
  takes: (use: TemplateUse) => boolean = () => true,
): { roles: RoleEntry[]; policies: PolicyEntry[] } {
  const holders = withRoles(token, acl);
  const [, ...roles] = holders;
  const stored = holders.flatMap(({ policies }) => policies).flatMap((id) => acl.policies.get(id) ?? []);
  const synthetic = holders.flatMap((holder) =>
    syntheticPolicies({ ...holder, templates: holder.templates.filter(takes) }),
  );
  return { roles, policies: [...new Set(stored), ...synthetic] };
}

/** Returns the policies beside the tenant's template. @throws REGISTRY_INVALID */
export function furtherPolicies(holder: GrantHolder, acl: AclReads): PolicyEntry[] {
  return expandToken(holder, acl, (use) => use.template !== tenantTemplate).policies;
}

/** The rules of the built-in policy alone would leave a tenant's own keys writable, against its name. */
export function isReadOnly(holder: GrantHolder, acl: AclReads): boolean {
  return (
    withRoles(holder, acl).some(({ policies }) => policies.includes(readOnlyPolicyId)) ||
    !!holder.team?.isReadOnly
  );
}

/** Returns the templates that make a token a tenant's, its own and those of its roles. */
export function tenantUses(holder: GrantHolder, acl: AclReads): TemplateUse[] {
  return withRoles(holder, acl)
    .flatMap(({ templates }) => templates)
    .filter(({ template }) => template === tenantTemplate);
}
