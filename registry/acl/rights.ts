/**
 * Compiled rules of one token. Pure; evaluated on every request and for every item of a list.
 *
 * Always holds: the rule for the exact name decides, else the rule for its longest prefix, else the default. If
 * several policies have a rule for the same name or prefix, `deny` precedes `write` and `write` precedes `read`.
 * Managing tokens always requires an explicit rule. No rule gives confined rights the names of another tenant.
 *
 * Cost: one look-up and one binary search, whatever the number of rules.
 */
import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { lowerBound } from "../../base/search/index.ts";
import type { TenantNames } from "../../base/tenancy/index.ts";
import type { Compare } from "../../store/index.ts";
import { LongestPrefix } from "./longest-prefix.ts";
import { type Access, comparedName, contains, type Resource, type Rule, stronger } from "./rule.ts";
import type { Subject } from "./subjects.ts";
import { narrowedAdvice, ownerOf, tenantAdvice, tenantRules } from "./tenant-rules.ts";

interface Compiled {
  readonly exact: Map<string, Access>;
  readonly prefixes: Map<string, Access>;
  /** Built at its first use. */
  longest?: LongestPrefix;
  /** By required access: the sorted names and prefixes whose rule grants less. Built at their first use. */
  readonly lacking: Map<Access, readonly string[]>;
}

/** The rights of a tenant's token that has less than the tenant. */
export interface NarrowedRights {
  readonly tenant: string;
  /** Includes the rules for the tenant's own names. */
  readonly rules: readonly Rule[];
  /** Access to the tenant's part of the routes for which other tokens need these rights. */
  readonly limits: Readonly<Record<"operator" | "acl" | "agent", Access>>;
}

export interface RightsSpec {
  /** "" for the anonymous token. */
  readonly accessor: string;
  readonly defaultAccess: "deny" | "write";
  readonly rules: readonly Rule[];
  /** Further access to the routes for which Consul needs the right `operator`, from policies of Consul. */
  readonly consulOperator?: Access;
  /** Adds the rules of this tenant. They are not in `rules`. */
  readonly tenant?: string;
  /** Replaces `rules` and the rules of `tenant`. */
  readonly narrowed?: NarrowedRights;
  /** Only of the anonymous token: the rules that a node adds for its DNS, its alias checks and its root. */
  readonly nodeRules?: readonly Rule[];
  readonly expiresAtMs?: number;
  /** Only with `expiresAtMs`. */
  readonly createdAtMs?: number;
}

export function hasExpired({ expiresAtMs }: Pick<RightsSpec, "expiresAtMs">, clock: Clock): boolean {
  return expiresAtMs !== undefined && expiresAtMs <= clock.wallMs();
}

/** Clients compare the whole text to decide whether to log in again. */
export function unknownSecret(): FabricError {
  return new FabricError("REGISTRY_TOKEN_UNKNOWN", "ACL not found");
}

export class Rights {
  readonly spec: RightsSpec;
  /** Holds in the store as long as the records of these rights are unchanged. Absent if they are many or unknown. */
  readonly basis: readonly Compare[] | undefined;
  /** Those of `spec`, and those of its tenant. */
  readonly rules: readonly Rule[];
  readonly #compiled = new Map<Resource, Compiled>();
  /** Set in confined rights. */
  #tenants: TenantNames | undefined;
  #tenantOfNode: ((node: string) => string | undefined) | undefined;
  #confined: Rights | undefined;
  #ofNode: Rights | undefined;

  constructor(spec: RightsSpec, basis?: readonly Compare[]) {
    this.spec = spec;
    this.basis = basis;
    this.rules =
      spec.narrowed?.rules ??
      (spec.tenant === undefined ? spec.rules : [...spec.rules, ...tenantRules(spec.tenant)]);
    for (const { resource, match, name, access } of this.rules) {
      const compiled = this.#of(resource);
      const table = match === "exact" ? compiled.exact : compiled.prefixes;
      const compared = comparedName(resource, name);
      const previous = table.get(compared);
      table.set(compared, previous === undefined ? access : stronger(previous, access));
    }
  }

  /** The tenant whose token this is. */
  get tenant(): string | undefined {
    return this.spec.narrowed?.tenant ?? this.spec.tenant;
  }

  /** False while ACLs are off. */
  get isAnonymous(): boolean {
    return this.spec.accessor === "" && !this.isUnfiltered;
  }

  /** Whether the catalog and the keys need no check, entry by entry. */
  get isUnfiltered(): boolean {
    return this === allRights || this === rightsWithoutAcls;
  }

  /** The rights of a node that has no token, if these are the anonymous token's. */
  get ofNode(): Rights {
    const { nodeRules, ...spec } = this.spec;
    if (!nodeRules) return this;
    this.#ofNode ??= new Rights({ ...spec, rules: [...spec.rules, ...nodeRules] }, this.basis);
    return this.#ofNode;
  }

  /** Whether tenants are hidden. A response must then not even tell that it leaves something out. */
  get isConfined(): boolean {
    return this.#tenants !== undefined || this.tenant !== undefined;
  }

  /** Returns the rights that the API grants: the anonymous token sees no tenant, and a tenant's token no other one. */
  among(tenants: TenantNames, tenantOfNode?: (node: string) => string | undefined): Rights {
    if (tenants.size === 0 || (!this.isAnonymous && this.tenant === undefined)) return this;
    if (!this.#confined || this.#confined.#tenants !== tenants) {
      this.#confined = new Rights(this.spec, this.basis);
      this.#confined.#tenants = tenants;
    }
    this.#confined.#tenantOfNode ??= tenantOfNode;
    return this.#confined;
  }

  /** Whether something that has no name of its own, such as a session or a network, is visible. Undefined: the operator's. */
  seesTenant(owner: string | undefined): boolean {
    return !this.isConfined || owner === this.tenant;
  }

  /** Whether the node belongs to a tenant that is hidden. Unlike `hides`, it also judges a node that was just removed. */
  hidesNodeOf(owner: string | undefined): boolean {
    return owner !== undefined && !this.seesTenant(owner);
  }

  /** Whether the name belongs to a tenant that is hidden, and must be treated as absent. */
  hides(resource: Resource, name: string): boolean {
    const isNode = resource === "node" || resource === "session";
    const owner =
      this.#tenants && (isNode ? this.#tenantOfNode?.(name) : ownerOf(resource, name, this.#tenants));
    return owner !== undefined && owner !== this.tenant;
  }

  access(resource: Resource, name = ""): Access {
    if (this.hides(resource, name)) return "deny";
    const compiled = this.#compiled.get(resource);
    if (!compiled) return resource === "acl" ? "deny" : this.spec.defaultAccess;
    const compared = comparedName(resource, name);
    return compiled.exact.get(compared) ?? this.#ofPrefix(compiled, compared);
  }

  allows(resource: Resource, name: string, required: Access): boolean {
    return contains(this.access(resource, name), required);
  }

  /** Whether the token may read every key with this prefix, including keys that do not exist yet. */
  allowsReadingUnder(prefix: string): boolean {
    return this.#allowsUnder(prefix, "read");
  }

  allowsWritingUnder(prefix: string): boolean {
    return this.#allowsUnder(prefix, "write");
  }

  /** @throws REGISTRY_PERMISSION_DENIED */
  assert(resource: Resource, name: string, required: Access): void {
    if (!this.allows(resource, name, required)) throw this.denied(resource, name, required);
  }

  /** For a route that needs the right `operator` in Consul too. @throws REGISTRY_PERMISSION_DENIED */
  assertConsulOperator(required: Access): void {
    if (!contains(this.spec.consulOperator ?? "deny", required)) this.assert("operator", "", required);
  }

  /** @throws REGISTRY_PERMISSION_DENIED */
  assertAll(subjects: readonly Subject[], required: Access): void {
    for (const { resource, name } of subjects) this.assert(resource, name, required);
  }

  /** Like `assert`, for a route that shows or changes only the tenant's part if the token is a tenant's. @throws REGISTRY_PERMISSION_DENIED */
  assertOwn(resource: keyof NarrowedRights["limits"], name: string, required: Access): void {
    if (this.tenant === undefined) this.assert(resource, name, required);
    else if (!contains(this.spec.narrowed?.limits[resource] ?? "write", required))
      throw this.denied(resource, name, required, narrowedAdvice);
  }

  /** Uses Consul's wording, which clients match. */
  denied(resource: Resource, name: string, required: Access, cause?: string): FabricError {
    if (this === rightsWithoutAcls) return onlyForRoot(resource, required);
    const {
      tenant,
      spec: { accessor },
    } = this;
    const who = accessor === "" ? "anonymous token" : `token with AccessorID '${accessor}'`;
    const on = name === "" ? "" : ` on ${JSON.stringify(name)}`;
    const why =
      accessor === ""
        ? ". The anonymous token is used implicitly when a request does not specify a token."
        : "";
    const isConsuls = resource === "operator" && contains(this.spec.consulOperator ?? "deny", required);
    const ofOperator = isConsuls
      ? "; a policy from Consul grants it only for Consul's routes, so add a new policy"
      : "";
    const advice =
      tenant === undefined ? ofOperator : `; ${cause ?? tenantAdvice(tenant, resource, name, required)}`;
    return new FabricError(
      "REGISTRY_PERMISSION_DENIED",
      `Permission denied: ${who} lacks permission '${resource}:${required}'${on}${why}${advice}`,
      { details: { accessor, resource, name, wanted: required, ...(tenant && { tenant }) } },
    );
  }

  #allowsUnder(prefix: string, required: Access): boolean {
    const coversTenant = (other: string) => other !== this.tenant && other.startsWith(prefix);
    if (this.hides("key", prefix) || this.#tenants?.keys().some(coversTenant)) return false;
    const compiled = this.#compiled.get("key");
    if (!compiled) return contains(this.spec.defaultAccess, required);
    if (!contains(this.#ofPrefix(compiled, prefix), required)) return false;
    const lacking = compiled.lacking.getOrInsertComputed(required, () =>
      [...compiled.exact, ...compiled.prefixes]
        .flatMap(([name, access]) => (contains(access, required) ? [] : name))
        .sort(),
    );
    return !lacking[lowerBound(lacking, prefix)]?.startsWith(prefix);
  }

  #ofPrefix(compiled: Compiled, name: string): Access {
    compiled.longest ??= new LongestPrefix(compiled.prefixes.keys());
    const prefix = compiled.longest.of(name);
    return prefix === undefined ? this.spec.defaultAccess : (compiled.prefixes.get(prefix) as Access);
  }

  #of(resource: Resource): Compiled {
    const cached = this.#compiled.get(resource);
    if (cached) return cached;
    const made: Compiled = { exact: new Map(), prefixes: new Map(), lacking: new Map() };
    this.#compiled.set(resource, made);
    return made;
  }
}

/** Rights of root, who sends no token to a local socket. */
export const allRights = new Rights({
  accessor: "",
  defaultAccess: "write",
  rules: [{ resource: "acl", match: "exact", name: "", access: "write" }],
});

/** Rights of all other clients while ACLs are off: the keys and the catalog, but no change of the fabric. */
export const rightsWithoutAcls = new Rights({
  accessor: "",
  defaultAccess: "write",
  rules: [{ resource: "operator", match: "exact", name: "", access: "read" }],
});

function onlyForRoot(resource: Resource, wanted: Access): FabricError {
  return new FabricError(
    "REGISTRY_PERMISSION_DENIED",
    `Permission denied: without ACLs, only root has '${resource}:${wanted}'; run \`heddle\` as root without --http and CONSUL_HTTP_ADDR, or use its Unix socket`,
    { details: { accessor: "", resource, name: "", wanted } },
  );
}

export const noRights = new Rights({ accessor: "", defaultAccess: "deny", rules: [] });
