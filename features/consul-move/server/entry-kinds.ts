/**
 * The kinds of entries that are copied through the API of each side, in the order in which they depend on each other. Each side gives
 * its policies, roles and binding rules IDs of its own, so these are identified and linked by name.
 */
import * as z from "zod";
import { messageOf } from "../../../base/errors/index.ts";
import { Slots } from "../../../base/queue/index.ts";
import { anonymousTokenId, livenessCheckId, parseGoDuration } from "../../../registry/index.ts";
import {
  assertWhole,
  type ConsulApi,
  type Json,
  pick,
  read,
  serviceFields,
  withoutZeros,
  write,
} from "../consul-api.ts";
import { consulMoveLimits } from "../limits.ts";
import { type Loss, loss } from "../messages.ts";

export interface Entry {
  /** Identifies the entry on both sides. */
  readonly name: string;
  /** The fields that must be equal on both sides. */
  readonly content: Json;
  /** The entry as its side shows it. */
  readonly shown: Json;
  /** The reason why it must not be copied. */
  readonly flaw?: string | undefined;
  /** A part of it that does not move. */
  readonly lost?: Loss | undefined;
}

export interface EntryKind {
  readonly noun: string;
  readonly isAcl?: true;
  /** True if the lack of this entry could leave a token with more rights than it had. */
  isVital?(entry: Entry): boolean;
  list(side: Side): Promise<readonly Entry[]>;
  put(api: ConsulApi, entry: Entry, current: Entry | undefined): Promise<unknown>;
  remove(api: ConsulApi, current: Entry): Promise<unknown>;
}

const objects = z
  .array(z.looseObject({}))
  .nullable()
  .transform((list): readonly Json[] => list ?? []);
const listOf = (value: unknown) => objects.parse(value ?? null);
const segment = (value: unknown) => encodeURIComponent(String(value));

/** One side of a copy. It reads the details of an entry only once per version, which keeps the hold of a switch short. */
export class Side {
  readonly api: ConsulApi;
  readonly #details = new Map<string, Json>();
  readonly #slots = new Slots(consulMoveLimits.copiesMax);

  constructor(api: ConsulApi) {
    this.api = api;
  }

  list(path: string): Promise<readonly Json[]> {
    return read(this.api, `${path}?consistent`, objects).catch((error: unknown) =>
      // Such a secondary datacenter has no logins.
      messageOf(error).includes("Token replication is required") ? [] : Promise.reject(error),
    );
  }

  /** Returns the details at the path of each item. Without an index in the item, they are read each time. */
  details(items: readonly Json[], pathOf: (item: Json) => string): Promise<readonly Json[]> {
    const detail = async (item: Json) => {
      const version = `${pathOf(item)} ${item["ModifyIndex"]}`;
      const found =
        this.#details.get(version) ?? (await read(this.api, `${pathOf(item)}?consistent`, z.looseObject({})));
      if (item["ModifyIndex"]) this.#details.set(version, found);
      return found;
    };
    return Promise.all(items.map((item) => this.#slots.run(() => detail(item))));
  }
}

/** Both sides have these policies under the same ID, but perhaps under another name. */
const isBuiltin = ({ ID }: Json) => /^0{8}(?:-0{4}){3}-0{11}[12]$/.test(String(ID));

function grantsOf(holder: Json): Json {
  const links = (field: string) =>
    listOf(holder[field])
      .map((link) => pick(link, field === "Policies" && isBuiltin(link) ? "ID" : "Name"))
      .sort((a, b) => JSON.stringify(a).localeCompare(JSON.stringify(b)));
  const identities = pick(holder, "Description", "ServiceIdentities", "NodeIdentities");
  const templates = listOf(holder["TemplatedPolicies"]).map((use) =>
    pick(use, "TemplateName", "TemplateVariables", "Datacenters"),
  );
  const grants = {
    ...identities,
    Policies: links("Policies"),
    Roles: links("Roles"),
    TemplatedPolicies: templates,
  };
  // An earlier Consul refuses the fields that it lacks, even if they are empty.
  return (withoutZeros(grants) ?? {}) as Json;
}

/** The routes of ACL entries, where `field` of an entry completes the path. */
function aclRoutes(path: string, field: string): Pick<EntryKind, "isAcl" | "put" | "remove"> {
  const pathOf = ({ shown }: Entry) => `/v1/acl/${path}/${segment(shown[field])}`;
  return {
    isAcl: true,
    put: (api, { content }, current) =>
      write(api, "PUT", current ? pathOf(current) : `/v1/acl/${path}`, content),
    // Since 1.15, Consul has that status for an entry that has ended meanwhile, as by a logout.
    remove: async (api, current) =>
      assertWhole(api, pathOf(current), await api.request("DELETE", pathOf(current)), 404),
  };
}

const named = (shown: Json, content: Json): Entry => ({
  name: String(shown["Name"]).toLowerCase(),
  content,
  shown,
});

const policies: EntryKind = {
  noun: "policy",
  ...aclRoutes("policy", "ID"),
  isVital: () => true,
  async list(side) {
    const listed = (await side.list("/v1/acl/policies")).filter((policy) => !isBuiltin(policy));
    const all = await side.details(listed, ({ ID }) => `/v1/acl/policy/${segment(ID)}`);
    return all.map((policy) => named(policy, pick(policy, "Name", "Description", "Rules", "Datacenters")));
  },
};

const roles: EntryKind = {
  noun: "role",
  ...aclRoutes("role", "ID"),
  isVital: () => true,
  list: async (side) =>
    (await side.list("/v1/acl/roles")).map((role) =>
      named(role, { ...pick(role, "Name"), ...grantsOf(role) }),
    ),
};

const methodFields = [
  "Name",
  "Type",
  "DisplayName",
  "Description",
  "MaxTokenTTL",
  "TokenLocality",
  "TokenNameFormat",
  "Config",
];

const authMethods: EntryKind = {
  noun: "auth method",
  ...aclRoutes("auth-method", "Name"),
  async list(side) {
    const listed = await side.list("/v1/acl/auth-methods");
    const all = await side.details(listed, ({ Name }) => `/v1/acl/auth-method/${segment(Name)}`);
    return all.map((method) => named(method, pick(method, ...methodFields)));
  },
};

const bindingRules: EntryKind = {
  noun: "binding rule",
  ...aclRoutes("binding-rule", "ID"),
  isVital: () => true,
  list: async (side) =>
    (await side.list("/v1/acl/binding-rules")).map((shown) => {
      const content = pick(
        shown,
        "AuthMethod",
        "Description",
        "Selector",
        "BindType",
        "BindName",
        "BindVars",
      );
      const { AuthMethod, BindType, BindName, BindVars, Selector } = content;
      const name = [
        `of ${AuthMethod} for ${BindType} ${BindName}`,
        BindVars && JSON.stringify(BindVars),
        Selector && `if ${Selector}`,
      ];
      return { name: name.filter(Boolean).join(" "), content, shown };
    }),
};

const tokens: EntryKind = {
  noun: "token",
  ...aclRoutes("token", "AccessorID"),
  isVital: ({ name }) => name === anonymousTokenId,
  async list(side) {
    const expiryOf = ({ ExpirationTime }: Json) => Date.parse(String(ExpirationTime)) || undefined;
    const listed = (await side.list("/v1/acl/tokens")).filter(
      (token) => (expiryOf(token) ?? Infinity) > Date.now(),
    );
    // Before release 1.10, the list has no secrets.
    const all = listed.every((token) => "SecretID" in token)
      ? listed
      : await side.details(listed, ({ AccessorID }) => `/v1/acl/token/${segment(AccessorID)}`);
    return all.map((shown) => {
      const expiry = expiryOf(shown);
      const content = {
        ...pick(shown, "AccessorID", "SecretID", "Name"),
        ...grantsOf(shown),
        ...(expiry && { ExpirationTime: new Date(expiry).toISOString() }),
      };
      const flaw =
        shown["Legacy"] || shown["Rules"] ? "it is a legacy token; upgrade it in Consul" : undefined;
      return { name: String(shown["AccessorID"]).toLowerCase(), content, shown, flaw };
    });
  },
  put(api, { content, shown }, current) {
    if (current) {
      // These cannot change, and Consul keeps nanoseconds.
      const fixed = pick(current.shown, "ExpirationTime", "AuthMethod", "Local");
      return write(api, "PUT", `/v1/acl/token/${segment(current.name)}`, { ...content, ...fixed });
    }
    const origin = api.name === "Heddle" ? pick(shown, "AuthMethod", "Local") : {};
    return write(api, "PUT", "/v1/acl/token", { ...content, ...origin });
  },
};

const checkFields = ["CheckID", "Name", "Status", "Notes", "Output", "ServiceID", "Type", "Definition"];

/** Consul's catalog takes any status, and treats an unknown one like a warning. Only the type `session` has an effect. */
function comparedCheck({ Status, Type, ...check }: Json): Json {
  const isKnown = Status === "passing" || Status === "critical";
  const followsSession = Type === "session" && Object(check["Definition"]).SessionName;
  return { ...check, Status: isKnown ? Status : "warning", ...(followsSession && { Type }) };
}

/** A node without an agent, with its services and checks. */
const externalNodes: EntryKind = {
  noun: "external node",
  async list(side) {
    const checksOf = Map.groupBy(await side.list("/v1/health/state/any"), ({ Node }) => Node);
    const external = (await side.list("/v1/catalog/nodes"))
      .filter(({ Node }) => !checksOf.get(Node)?.some(({ CheckID }) => CheckID === livenessCheckId))
      .map((node) => pick(node, "Node"));
    const byId = (items: readonly Json[], field: string, fields: readonly string[]) =>
      Object.fromEntries(items.map((item) => [item[field], withoutZeros(pick(item, ...fields))]));
    return (await side.details(external, ({ Node }) => `/v1/catalog/node/${segment(Node)}`)).map((found) => {
      const shown = found["Node"] as Json;
      const meta = Object.entries(shown["Meta"] ?? {}).filter(([key]) => !key.startsWith("consul-"));
      const services = Object.values(found["Services"] ?? {}) as Json[];
      const content = {
        ...pick(shown, "Address", "TaggedAddresses"),
        NodeMeta: Object.fromEntries(meta),
        Services: byId(
          services.filter(({ Kind }) => !Kind),
          "ID",
          serviceFields,
        ),
        Checks: byId((checksOf.get(shown["Node"]) ?? []).map(comparedCheck), "CheckID", checkFields),
      };
      const lost = services.some(({ Kind, Connect }) => Kind || Object(Connect).Native)
        ? loss("service-mesh", "its proxies, gateways and native services are part of the service mesh")
        : undefined;
      return { name: String(shown["Node"]).toLowerCase(), content, shown, lost };
    });
  },
  async put(api, { content, shown }, current) {
    const { Services, Checks, ...fields } = content as Record<"Services" | "Checks", Record<string, Json>>;
    // Consul requires an address, which the node of a set's services lacks.
    const Address = content["Address"] || Object.values(Services)[0]?.["Address"];
    const node = { ...pick(current?.shown ?? shown, "Node", "ID"), ...fields, Address };
    const register = (entries: Json) => write(api, "PUT", "/v1/catalog/register", { ...node, ...entries });
    const checksOf = (id: string) => Object.values(Checks).filter(({ ServiceID = "" }) => ServiceID === id);
    const withNode = (checks: readonly Json[]) =>
      checks.map((check) => ({ ...check, ...pick(node, "Node") }));
    for (const [field, list, desired] of [
      ["CheckID", "Checks", Checks],
      ["ServiceID", "Services", Services],
    ] as const)
      for (const id of Object.keys(current?.content[list] ?? {}).filter(
        (each) => !Object.hasOwn(desired, each),
      ))
        await write(api, "PUT", "/v1/catalog/deregister", { ...pick(node, "Node"), [field]: id });
    await register({ Checks: withNode(checksOf("")) });
    for (const [id, Service] of Object.entries(Services))
      await register({ Service, Checks: withNode(checksOf(id)) });
  },
  remove: (api, { shown }) => write(api, "PUT", "/v1/catalog/deregister", pick(shown, "Node")),
};

const queries: EntryKind = {
  noun: "query",
  list: async (side) =>
    (await side.list("/v1/query")).map((shown) => {
      const ttlMs = parseGoDuration(String(Object(shown["DNS"]).TTL));
      const fields = {
        ...pick(shown, "Name", "Session", "Template", "Service"),
        DNS: { TTL: ttlMs && `${ttlMs}ms` },
      };
      const lost = shown["Token"]
        ? loss("query-tokens", "it runs with the rights of its client instead of its own Token")
        : undefined;
      const name = String(
        shown["Name"] || (Object(shown["Template"]).Type ? '""' : shown["ID"]),
      ).toLowerCase();
      return { name, content: withoutZeros(fields) as Json, shown, lost };
    }),
  put(api, { content, shown }, current) {
    if (current)
      return write(api, "PUT", `/v1/query/${segment(current.shown["ID"])}`, {
        ...content,
        ...pick(current.shown, "Token"),
      });
    // Consul refuses a given ID.
    return write(api, "POST", "/v1/query", { ...content, ...(api.name === "Heddle" && pick(shown, "ID")) });
  },
  remove: (api, { shown }) => write(api, "DELETE", `/v1/query/${segment(shown["ID"])}`),
};

/** Sessions can depend on external nodes, and queries on sessions. */
export const kindsBeforeSessions: readonly EntryKind[] = [
  policies,
  roles,
  authMethods,
  bindingRules,
  tokens,
  externalNodes,
];
export const kindsAfterSessions: readonly EntryKind[] = [queries];
export const allKinds: readonly EntryKind[] = [...kindsBeforeSessions, ...kindsAfterSessions];
