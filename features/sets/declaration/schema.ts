/**
 * The schema of a declaration, for YAML, JSON and modules. Networks, policies and both kinds of peers have the schemas of their
 * routes. Services and queries have the fields of Consul's bodies, and the readers of those routes check their content.
 */
import * as z from "zod";
import { networkSpec } from "../../../api/index.ts";
import { policyShape } from "../../../policy/index.ts";
import { bgpPeerSpec } from "../../bgp/server/routes.ts";
import { wireguardPeerSpec } from "../../peers/server/routes.ts";
import { routeSpec } from "../../routes/server/routes.ts";
import { declaredQuotas } from "./quotas.ts";

const text = z.string();
const freeText = z.string({
  error: ({ input }) =>
    input === null ? 'expected text; write "" for an empty value, and "null" in quotes' : undefined,
});
const texts = z.array(freeText).exactOptional();
const textMap = z.record(text, freeText).exactOptional();
const flag = z.boolean().exactOptional();
const path = (meaning: string) => text.min(1).describe(`${meaning} The path is relative to the declaration.`);

const keyValue = z.union(
  [
    text,
    z.number(),
    z.boolean(),
    z.strictObject({ base64: z.base64() }),
    z.strictObject({ secretFile: path("File with a secret of one line; blanks around it are dropped.") }),
    z.strictObject({ file: path("File whose bytes are the value. Plans hide it like a secret.") }),
  ],
  'expected text, "" for an empty value, or one of the fields secretFile, file and base64',
);

const service = z.strictObject({
  name: text.min(1),
  id: text.exactOptional().describe("Default: the name. Unique on its node."),
  node: text.min(1).exactOptional().describe("A node outside the fabric; default: external."),
  address: text.min(1).describe("IP address or host name."),
  port: z.int().exactOptional(),
  tags: texts,
  meta: textMap,
  weights: z.strictObject({ passing: z.int(), warning: z.int() }).exactOptional(),
  taggedAddresses: z.record(text, z.strictObject({ address: text, port: z.int() })).exactOptional(),
});

const pool = z.union(
  [text.max(64).transform((cidr) => ({ cidr })), networkSpec.shape.pools.element],
  "expected a range such as 10.40.0.0/16, or the field cidr",
);
const network = networkSpec.extend({
  pools: z
    .array(pool)
    .min(1)
    .max(8)
    .exactOptional()
    .describe("Default: those that the network has, or free ones that the apply draws."),
  tenant: text
    .max(64)
    .exactOptional()
    .describe("The tenant that owns it. The same as the label heddle.io/tenant."),
  // A record has no field for `auto`, so a plan could not show that it closes a network of an earlier release.
  routedClients: z.enum(["closed", "firewall"]).exactOptional(),
});

const tenant = z.strictObject({ name: text.max(64), quotas: declaredQuotas.exactOptional() });

const peer = bgpPeerSpec
  .omit({ password: true })
  .extend({ passwordFile: path("File with the password of the sessions.").exactOptional() });

const target = z.strictObject({
  peer: text.exactOptional(),
  datacenter: text.exactOptional(),
  service: text.exactOptional(),
  tags: texts,
});

const query = z.strictObject({
  name: text.min(1),
  service: z.strictObject({
    service: text.min(1),
    tags: texts,
    onlyPassing: flag,
    near: text.exactOptional(),
    nodeMeta: textMap,
    serviceMeta: textMap,
    ignoreCheckIds: texts,
    connect: flag,
    failover: z
      .strictObject({
        nearestN: z.int().exactOptional(),
        datacenters: texts,
        targets: z.array(target).exactOptional(),
      })
      .exactOptional(),
  }),
  dns: z.strictObject({ ttl: text.describe("For example 10s.") }).exactOptional(),
  template: z
    .strictObject({
      type: z.literal("name_prefix_match"),
      regexp: text.exactOptional(),
      removeEmptyTags: flag,
    })
    .exactOptional(),
});

export const declarationShape = z.strictObject({
  $schema: text.exactOptional().describe("Location of the JSON Schema, for editors."),
  set: z
    .string("expected the name of the set; start the file with `set: NAME`")
    .regex(/^[a-z0-9][a-z0-9_.-]{0,62}$/, "expected up to 63 lower-case letters, digits, dots and hyphens")
    .describe("Name of the set that owns everything in this file."),
  tenants: z.array(tenant).exactOptional().describe("Tenants, without their networks and tokens."),
  networks: z.array(network).exactOptional(),
  keys: z.record(text, keyValue).exactOptional().describe("Values of the key/value store, by key."),
  services: z.array(service).exactOptional().describe("Services that run outside the fabric."),
  policies: z.array(policyShape).exactOptional().describe("The namespace of a policy is its network."),
  peers: z.array(wireguardPeerSpec).exactOptional().describe("Machines with a stock WireGuard client."),
  bgpPeers: z.array(peer).exactOptional(),
  routes: z
    .array(routeSpec)
    .exactOptional()
    .describe("Outside ranges that containers reach through gateway nodes."),
  exports: texts.describe("Services that linked datacenters can read; `*` stands for all."),
  queries: z.array(query).exactOptional().describe("Prepared queries."),
});

export type Declaration = z.output<typeof declarationShape>;
/** A list or map of a declaration. */
export type Section = Exclude<keyof Declaration, "$schema" | "set">;
export type KeyValue = z.output<typeof keyValue>;
export type Entry<Of extends Section> = Of extends "keys"
  ? readonly [key: string, value: KeyValue]
  : NonNullable<Declaration[Exclude<Of, "keys">]>[number];

/** Returns the files that a declaration names, each with the place of its entry. */
export function namedFiles({ keys = {}, bgpPeers = [] }: Declaration) {
  const ofKeys = Object.entries(keys).flatMap(([key, value]) =>
    typeof value !== "object" || "base64" in value
      ? []
      : { path: "file" in value ? value.file : value.secretFile, at: ["keys", key] },
  );
  const ofPeers = bgpPeers.flatMap(({ passwordFile }, index) =>
    passwordFile === undefined ? [] : { path: passwordFile, at: ["bgpPeers", index] },
  );
  return [...ofKeys, ...ofPeers];
}
