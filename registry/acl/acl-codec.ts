/**
 * Keys and values of ACL records in the store. Secrets are stored in plain text. As in Consul, clients with write access
 * to tokens may read them, and anyone who can read the store's file has all other data as well.
 */
import * as z from "zod";
import { tenantsPrefix } from "../../base/tenancy/index.ts";
import { levelKey } from "../../store/index.ts";
import { type AclKind, type AclRecords, bindTypes } from "./acl-model.ts";

/** Exists once the first token was created. */
export const bootstrapKey = "acl/bootstrap";

/** The names of Traefik that tenants hold (tenancy/traefik-tags.ts). */
export const heldHostsPrefix = "tenant-hosts/";

/** Holds the rights of DNS on a node without a token. A missing key means `anonymous`. */
export const dnsRightsKey = "acl/dns-rights";
/** `own` adds `builtin/dns` to the rights of the anonymous token. */
export type DnsRights = "own" | "anonymous";

interface Layout<Content> {
  /** Prefix of the records, by id. */
  readonly prefix: string;
  /** A second unique field. Each of its values has a key below `prefix` that contains the record's id. */
  readonly unique?: { readonly prefix: string; of(record: Content): string };
}

const byName = (prefix: string) => ({
  prefix,
  of: ({ name }: { readonly name: string }) => name.toLowerCase(),
});

export const layouts: { readonly [Kind in AclKind]: Layout<AclRecords[Kind]> } = {
  tokens: { prefix: "acl/tokens/", unique: { prefix: "acl/secrets/", of: ({ secret }) => secret } },
  roles: { prefix: "acl/roles/", unique: byName("acl/role-names/") },
  policies: { prefix: "acl/policies/", unique: byName("acl/policy-names/") },
  bindingRules: { prefix: "acl/binding-rules/" },
  // Loaded last, so that no token or rule seems to have lost a method that was created during the load.
  authMethods: { prefix: "acl/auth-methods/", unique: byName("acl/auth-method-names/") },
};

/** Prefixes of the keys that the registry keeps in memory. */
export const aclPrefixes = [
  bootstrapKey,
  dnsRightsKey,
  levelKey,
  tenantsPrefix,
  heldHostsPrefix,
  ...Object.values(layouts).map(({ prefix }) => prefix),
];

/** Ids are UUIDs, so their case does not matter. */
export function recordKey(kind: AclKind, id: string): string {
  return layouts[kind].prefix + id.toLowerCase();
}

export function uniqueKey<Kind extends AclKind>(kind: Kind, record: AclRecords[Kind]): string | undefined {
  const { unique } = layouts[kind];
  return unique && unique.prefix + encodeURIComponent(unique.of(record));
}

type Schemas = { readonly [Kind in AclKind]: z.ZodType<AclRecords[Kind]> };

/** Created with the first record, because most fabrics have none. */
let schemas: Schemas | undefined;

/** Returns undefined for a damaged record. */
export function decodeAcl<Kind extends AclKind>(kind: Kind, bytes: Uint8Array): AclRecords[Kind] | undefined {
  schemas ??= createSchemas();
  try {
    return schemas[kind].parse(JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(bytes)));
  } catch {
    return undefined;
  }
}

function createSchemas(): Schemas {
  const text = z.string();
  const name = z.string().min(1);
  const texts = z.array(z.string());
  const described = { id: name, description: text };
  const grants = {
    policies: texts,
    serviceIdentities: z.array(z.object({ serviceName: text, datacenters: texts })),
    nodeIdentities: z.array(z.object({ nodeName: text, datacenter: text })),
    templates: z.array(z.object({ template: name, name: text, datacenters: texts })).default([]),
  };
  const token = z.object({
    ...described,
    ...grants,
    secret: name,
    displayName: text.exactOptional(),
    roles: texts.default([]),
    local: z.boolean(),
    createdAtMs: z.number(),
    expiresAtMs: z.number().exactOptional(),
    authMethod: name.exactOptional(),
    team: z
      .object({
        isReadOnly: z.boolean(),
        creator: z.object({ id: name, createdAtMs: z.number() }).exactOptional(),
      })
      .exactOptional(),
  });
  // Releases up to 0.10.0 have stored some tokens in this form.
  const envelope = z.object({ format: z.literal(2), token, actual: token.exactOptional() });
  return {
    tokens: token.or(envelope.transform((stored) => stored.actual ?? stored.token)),
    policies: z.object({
      ...described,
      name,
      rules: text,
      datacenters: texts,
      isFromConsul: z.literal(true).exactOptional(),
    }),
    roles: z.object({ ...described, ...grants, name }),
    authMethods: z.object({
      ...described,
      name,
      type: name,
      displayName: text,
      tokenTtlMs: z.number(),
      tokenLocality: text,
      tokenNameFormat: text.exactOptional(),
      config: z.record(text, z.unknown()),
    }),
    bindingRules: z.object({
      ...described,
      authMethod: name,
      selector: text,
      bindType: z.enum(bindTypes),
      bindName: name,
      bindVariable: text,
    }),
  };
}
