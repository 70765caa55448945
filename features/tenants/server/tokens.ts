/**
 * Creates, lists and revokes the tokens of tenants, for the teams themselves and for the operator. The routes check the right
 * `acl`; this file decides which tokens a caller has power over.
 *
 * Always holds: a token that a team creates has no rights of its own. It names its creator, from which registry/acl/token-rights.ts
 * derives its rights and its validity at each use. Deleting one record therefore revokes a whole tree at once, by any route.
 *
 * Cost: one pass over the tokens per request. The creations of one tenant take turns, so its quota is exact at one server.
 */
import { TenantTurns } from "../../../api/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { assertQuota, knownTenant } from "../../../base/tenancy/index.ts";
import {
  type AclReads,
  anonymousTokenId,
  isReadOnly,
  isValidToken,
  lineageOf,
  narrowedTokens,
  noGrants,
  type Rights,
  type TokenEntry,
  tenantTemplate,
  tenantUses,
  tokenDepthMax,
} from "../../../registry/index.ts";
import type { NewTenantToken, TenantToken, TenantTokenSpec } from "../shapes.ts";
import type { TenantSources } from "./sources.ts";

export class TenantTokens {
  readonly #sources: Pick<TenantSources, "registry" | "acl" | "clock">;
  readonly #turns = new TenantTurns();

  constructor(sources: Pick<TenantSources, "registry" | "acl" | "clock">) {
    this.#sources = sources;
  }

  /** Returns the valid tokens, oldest first. For the operator, `named` defaults to all tenants. @throws TENANT_NOT_FOUND */
  list(rights: Rights, named: string | undefined): readonly TenantToken[] {
    const { registry, clock } = this.#sources;
    const tenant = this.#chosen("list tokens", rights, named);
    return validTokens(registry.acl, clock, tenant).map((token) => this.#shown(token, rights));
  }

  /** @throws TENANT_INVALID, TENANT_NOT_FOUND, TENANT_QUOTA, TENANT_TOKEN_REFUSED */
  async create(rights: Rights, spec: TenantTokenSpec): Promise<NewTenantToken> {
    const { registry, clock } = this.#sources;
    const action = "create a token";
    const tenant = this.#chosen(action, rights, spec.tenant);
    if (tenant === undefined)
      throw new FabricError(
        "TENANT_INVALID",
        `${action}: the request has no tenant's token; name one with --tenant`,
      );
    return this.#turns.run(tenant, async () => {
      const creator = this.#callerOf(action, rights);
      if (creator && (lineageOf(creator, registry.acl)?.length ?? 0) > tokenDepthMax)
        throw refused(
          action,
          `its creator is ${tokenDepthMax} levels below the operator's; use an earlier token`,
        );
      const { readOnly = false, ttlMs = Number.POSITIVE_INFINITY, description = "" } = spec;
      const team = {
        isReadOnly: readOnly,
        ...(creator && { creator: { id: creator.id, createdAtMs: creator.createdAtMs } }),
      };
      const isOfTeam = readOnly || creator !== undefined;
      const record = knownTenant(action, tenant, registry.acl.tenants);
      assertQuota(
        action,
        record,
        "tokens",
        validTokens(registry.acl, clock, tenant).filter(isCountedToken).length + 1,
      );
      const expiresAtMs = Math.min(
        Math.ceil(clock.wallMs() + ttlMs),
        creator?.expiresAtMs ?? Number.POSITIVE_INFINITY,
      );
      const token = await this.#writer(action).createToken({
        ...noGrants,
        templates: [{ template: tenantTemplate, name: tenant, datacenters: [] }],
        roles: [],
        local: false,
        description,
        ...(Number.isFinite(expiresAtMs) && { expiresAtMs }),
        ...(isOfTeam && { team }),
      });
      return { ...this.#shown(token, rights), secret: token.secret };
    });
  }

  /** Returns the token and those that end with it. @throws TENANT_TOKEN_NOT_FOUND, TENANT_TOKEN_REFUSED, REGISTRY_CONTENDED */
  async revoke(rights: Rights, id: string): Promise<readonly TenantToken[]> {
    const { registry, clock } = this.#sources;
    const { acl } = registry;
    const action = "revoke a token";
    const caller = this.#callerOf(action, rights);
    const visible = validTokens(acl, clock, rights.tenant);
    const token = visible.find((each) => each === acl.tokens.get(id));
    // The text does not repeat the ID, because the user may have given a secret in its place.
    if (!token)
      throw new FabricError(
        "TENANT_TOKEN_NOT_FOUND",
        `${action}: no token has this ID; see \`heddle tenant token ls\``,
      );
    if (caller && !descendsFrom(token, caller, acl) && !isPeerOf(caller, token, acl))
      throw refused(action, "this token did not create it; use its creator, or ask the operator");
    const ended = visible
      .filter((each) => descendsFrom(each, token, acl))
      .map((each) => this.#shown(each, rights));
    await this.#writer(action).deleteToken(token);
    return ended;
  }

  /** Returns the tenant of the caller, or the one that the operator has named. */
  #chosen(action: string, rights: Rights, named: string | undefined): string | undefined {
    if (named === undefined) return rights.tenant;
    if (!rights.seesTenant(named)) throw rights.denied("acl", "", "read");
    return knownTenant(action, named, this.#sources.registry.acl.tenants).name;
  }

  /** Returns the token of a tenant that makes a change, or undefined for the operator. */
  #callerOf(action: string, rights: Rights): TokenEntry | undefined {
    if (rights.tenant === undefined) return undefined;
    const { registry, clock } = this.#sources;
    const token = registry.acl.tokens.get(rights.spec.accessor);
    if (!token || !isValidToken(token, registry.acl, clock))
      throw refused(action, "the request has no valid token; set HEDDLE_TOKEN to one of the tenant");
    if (token.authMethod !== undefined)
      throw refused(action, "a token from a login manages no tokens; use one that the team keeps");
    return token;
  }

  #writer(action: string) {
    const { acl } = this.#sources;
    if (acl) return acl.writer;
    throw new FabricError("TENANT_INVALID", `${action}: ACLs are off; set \`acl: deny\` on the servers`);
  }

  #shown(token: TokenEntry, rights: Rights): TenantToken {
    const { acl } = this.#sources.registry;
    const { id, description, createdAtMs, expiresAtMs, team, authMethod } = token;
    const lineage = lineageOf(token, acl) ?? [token];
    return {
      id,
      tenant: tenantOf(token, acl) ?? "",
      description,
      origin: team?.creator ? "team" : authMethod === undefined ? "operator" : "login",
      ...(team?.creator && { creator: team.creator.id }),
      readOnly: lineage.some((each) => isReadOnly(each, acl)),
      restricted: narrowedTokens(acl).has(lineage.at(-1)?.id ?? id),
      current: id === rights.spec.accessor,
      createdAtMs,
      ...(expiresAtMs !== undefined && { expiresAtMs }),
    };
  }
}

/** Returns the use of the quota `tokens`. Tokens from logins do not count, so that a large job takes no token from its team. */
export function isCountedToken({ authMethod }: TokenEntry): boolean {
  return authMethod === undefined;
}

function validTokens(acl: AclReads, clock: Clock, tenant: string | undefined): readonly TokenEntry[] {
  return acl.tokens.list().filter((token) => {
    const owner = tenantOf(token, acl);
    return owner !== undefined && owner === (tenant ?? owner) && isValidToken(token, acl, clock);
  });
}

function tenantOf(token: TokenEntry, acl: AclReads): string | undefined {
  return token.id === anonymousTokenId ? undefined : tenantUses(token, acl)[0]?.name;
}

/** A token descends from itself too. */
function descendsFrom(token: TokenEntry, ancestor: TokenEntry, acl: AclReads): boolean {
  return lineageOf(token, acl)?.some(({ id }) => id === ancestor.id) ?? false;
}

/**
 * A team that has two plain tokens from the operator can revoke a lost one with the other. A token with further grants is
 * left out on both sides: as the caller it may be restricted, and as the target the team could not replace it.
 */
function isPeerOf(caller: TokenEntry, token: TokenEntry, acl: AclReads): boolean {
  const isPlain = ({
    policies,
    roles,
    serviceIdentities,
    nodeIdentities,
    templates,
    authMethod,
  }: TokenEntry) =>
    authMethod === undefined &&
    [policies, roles, serviceIdentities, nodeIdentities, templates].flat().length === 1 &&
    templates.length === 1;
  const isFull = isPlain(caller) && !caller.team && caller.expiresAtMs === undefined;
  return isFull && (lineageOf(token, acl)?.every(isPlain) ?? false);
}

function refused(action: string, why: string): FabricError {
  return new FabricError("TENANT_TOKEN_REFUSED", `${action}: ${why}`);
}
