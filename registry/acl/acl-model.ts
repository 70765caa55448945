/**
 * ACL records, and the built-in ones. Records link to each other by id, and ids of policies, roles and auth methods are
 * never used twice. A new record with the name of a deleted one therefore does not inherit its links.
 */
import type { Indexes } from "../model.ts";

interface Described {
  readonly id: string;
  readonly description: string;
}

interface Scoped {
  /** Datacenters in which the rules apply; empty for all. */
  readonly datacenters: readonly string[];
}

export interface TemplateUse extends Scoped {
  readonly template: string;
  /** Value of the template's variable; "" if it has none. */
  readonly name: string;
}

/** The sources of rules that tokens and roles have in common. */
export interface Grants {
  readonly policies: readonly string[];
  readonly serviceIdentities: readonly (Scoped & { readonly serviceName: string })[];
  readonly nodeIdentities: readonly { readonly nodeName: string; readonly datacenter: string }[];
  readonly templates: readonly TemplateUse[];
}

/** The id is the accessor, which identifies the token without revealing its secret. */
export interface TokenRecord extends Described, Grants {
  readonly secret: string;
  /** Consul's `Name`, which need not be unique. */
  readonly displayName?: string;
  readonly roles: readonly string[];
  readonly local: boolean;
  readonly createdAtMs: number;
  readonly expiresAtMs?: number;
  /** Set if a login created the token. */
  readonly authMethod?: string;
  /** Set if it is a read-only token of a tenant, or if a token of the tenant created it. It never changes. */
  readonly team?: {
    readonly isReadOnly: boolean;
    /** The token exists only as long as its creator, and has that one's policies. An ID alone can be used again. */
    readonly creator?: Pick<TokenRecord, "id" | "createdAtMs">;
  };
}

interface AuthMethodRecord extends Described {
  readonly name: string;
  readonly type: string;
  readonly displayName: string;
  /** 0 if its tokens do not expire. */
  readonly tokenTtlMs: number;
  readonly tokenLocality: string;
  /** The template for the names of its tokens. */
  readonly tokenNameFormat?: string;
  /** Kept as the client sent it. The fields depend on the type. */
  readonly config: Readonly<Record<string, unknown>>;
}

export const bindTypes = ["service", "node", "role", "policy", "templated-policy"] as const;

interface BindingRuleRecord extends Described {
  readonly authMethod: string;
  /** A filter expression; "" selects every identity. */
  readonly selector: string;
  readonly bindType: (typeof bindTypes)[number];
  readonly bindName: string;
  /** Value for the variable of a templated policy. */
  readonly bindVariable: string;
}

export interface PolicyRecord extends Described, Scoped {
  readonly name: string;
  readonly rules: string;
  /** A move has copied it from Consul, so its rule `operator` covers only the routes that Consul has. */
  readonly isFromConsul?: true;
}

export interface AclRecords {
  readonly tokens: TokenRecord;
  readonly policies: PolicyRecord;
  readonly roles: Described & Grants & { readonly name: string };
  readonly authMethods: AuthMethodRecord;
  readonly bindingRules: BindingRuleRecord;
}

export type AclKind = keyof AclRecords;
export type AclEntry<Kind extends AclKind> = AclRecords[Kind] & Indexes;
export type TokenEntry = AclEntry<"tokens">;
export type PolicyEntry = AclEntry<"policies">;
export type RoleEntry = AclEntry<"roles">;
export type AuthMethodEntry = AclEntry<"authMethods">;
export type BindingRuleEntry = AclEntry<"bindingRules">;

/** Names of the kinds in Consul's error messages. */
export const aclTitles: Readonly<Record<AclKind, string>> = {
  tokens: "Token",
  policies: "Policy",
  roles: "Role",
  authMethods: "Auth Method",
  bindingRules: "Binding Rule",
};

export const noGrants: Grants = { policies: [], serviceIdentities: [], nodeIdentities: [], templates: [] };

export const managementPolicyId = "00000000-0000-0000-0000-000000000001";
export const readOnlyPolicyId = "00000000-0000-0000-0000-000000000002";
export const anonymousTokenId = "00000000-0000-0000-0000-000000000002";
export const anonymousSecret = "anonymous";

const everything = ["agent", "event", "key", "node", "query", "service", "session"];

function rulesOfAll(access: "read" | "write"): string {
  const named = everything.map((one) => `${one}_prefix "" { policy = "${access}" }\n`);
  return `acl = "${access}"\noperator = "${access}"\n${named.join("")}`;
}

function builtin(id: string, name: string, description: string, access: "read" | "write"): PolicyEntry {
  const indexes = { createIndex: 0, modifyIndex: 0 };
  return { id, name, description, rules: rulesOfAll(access), datacenters: [], ...indexes };
}

/** Built-in policies. They exist without being written and cannot be changed. */
export const builtinPolicies: readonly PolicyEntry[] = [
  builtin(managementPolicyId, "global-management", "A policy that grants unlimited access", "write"),
  builtin(
    readOnlyPolicyId,
    "builtin/global-read-only",
    "A policy that grants unlimited read-only access",
    "read",
  ),
];

/** Token of requests without a secret. This default applies until the token is written. */
export const anonymousToken: TokenEntry = {
  id: anonymousTokenId,
  secret: anonymousSecret,
  description: "Anonymous Token",
  ...noGrants,
  roles: [],
  local: false,
  createdAtMs: 0,
  createIndex: 0,
  modifyIndex: 0,
};
