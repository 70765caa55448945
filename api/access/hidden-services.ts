/**
 * Keeps the names of services from an operator's token that may not read them. Lists are filtered where they are read, but a
 * status, a trace or a flow also names services in sentences, which nodes of any release wrote without knowing the reader.
 *
 * A word counts as the name of a service if a rule of the token denies it by name or prefix, or if it stands in one of the
 * forms `service NAME`, `service "NAME"`, `service/NAME`, `export NAME` and `NAME.service.DOMAIN`. A new sentence must use
 * one of these forms. The catalog is not consulted: agents lack it, a service may have lost its last instance, and a hidden
 * ordinary word would reveal that a service has that name.
 *
 * Cost: none for a token that may read every service; otherwise the response is parsed and written once more.
 */
import { nameInTenant } from "../../base/tenancy/index.ts";
import { Rights } from "../../registry/index.ts";
import type { ApiResponse } from "../http/request.ts";
import { type Call, json } from "../http/route.ts";

export const hiddenName = "(hidden)";
export const filteredHeader = { "X-Consul-Results-Filtered-By-ACLs": "true" } as const;

/** Fields that hold sentences or DNS names, alone or in a list. */
const sentenceFields =
  /^(?:summary|fix|problems?|warnings|reason|text|cure|error|members|query|names|answers|additionals)$/;
/** Fields below which everything is the user's own data. */
const userFields = /^(?:labels|meta|metadata|spec|declaration|before|after)$/;
/** Lists in the details of a status row. They name instances by their IDs, which no rule matches, so they are emptied. */
const idLists = /^details\.(?:services|checks|links\.leftOut)$/;
/** Words that follow `service` in ordinary sentences. */
const prose =
  /^(?:address(?:es)?|ranges?|accounts?|TTL|ID|name|registration|definition|its|ls|show|register|deregister|has|is|or|and|of|in|on|with|that|the|to)$/;
const words =
  /(?<=\b(?:service|export) )"(?<quoted>(?:[^"\\]|\\.)+)"|(?<=\b(?:service[ /:]|export ))(?<named>[^\s"`,;()]*[^\s"`,;().:])|(?<word>[\p{L}\p{N}_-]+(?:\.[\p{L}\p{N}_-]+)*)/gu;
const dnsForm = /^(?:.*\.)?_?([^.]+)\.(?:service|virtual|connect)\./i;
const srvForm = /^_([^.]+)\._[^.]+\./;

export function readsEveryService(rights: Rights): boolean {
  if (rights.isConfined) return false;
  const rules = rights.rules.filter(({ resource }) => resource === "service");
  const hasDefault =
    rights.spec.defaultAccess !== "deny" ||
    rules.some(({ match, name }) => match === "prefix" && name === "");
  return hasDefault && rules.every(({ access }) => access !== "deny");
}

/** The sentences for a tenant are built from its own records, so only an explicit rule leaves something to hide. */
export function deniesServices({ rules }: Rights): boolean {
  return rules.some(({ resource, access }) => resource === "service" && access === "deny");
}

const knownDenials = new WeakMap<Rights, Rights>();

/** Returns rights that deny only the services that a rule of the token denies by name or prefix. */
function denialsOf(rights: Rights): Rights {
  return knownDenials.getOrInsertComputed(rights, () => {
    const rules = rights.rules.filter(
      ({ resource, name, access }) => resource === "service" && access === "deny" && name !== "",
    );
    return new Rights({ accessor: "", defaultAccess: "write", rules });
  });
}

/** Returns the text with `(hidden)` in place of each service that the token may not read. */
export function withoutHiddenServices(text: string, rights: Rights): string {
  const isDenied = (name: string) => rights.access("service", name) === "deny";
  const denials = denialsOf(rights);
  const isDeniedByName = (word: string) => isDenied(word) && denials.access("service", word) === "deny";
  return text.replace(words, (found, quoted?: string, named?: string) => {
    const name = quoted ?? (named !== undefined && !prose.test(named) ? named : undefined);
    if (name !== undefined) return isDenied(name) ? hiddenName : found;
    const inDns = dnsForm.test(found) ? (srvForm.exec(found) ?? dnsForm.exec(found))?.[1] : undefined;
    const isHidden =
      inDns === undefined ? [found, ...found.split(".")].some(isDeniedByName) : isDenied(inDns);
    return isHidden ? hiddenName : found;
  });
}

/** Applies `withoutHiddenServices` to the sentences of a JSON response, and marks the response if that changed one. */
export function withReadableSentences(response: ApiResponse, rights: Rights): ApiResponse {
  const { body, headers } = response;
  if (typeof body !== "string" || !/^[[{]/.test(body) || readsEveryService(rights)) return response;
  if (rights.tenant !== undefined && !deniesServices(rights)) return response;
  let isChanged = false;
  const readable = (value: unknown, path: string): unknown => {
    const field = path.slice(path.lastIndexOf(".") + 1);
    if (Array.isArray(value) && value.length > 0 && idLists.test(path.replace(/^\.components\./, ""))) {
      isChanged = true;
      return [];
    }
    if (typeof value === "string" && sentenceFields.test(field)) {
      const text = withoutHiddenServices(value, rights);
      isChanged ||= text !== value;
      return text;
    }
    if (typeof value !== "object" || value === null || userFields.test(field)) return value;
    if (Array.isArray(value)) return value.map((item) => readable(item, path));
    return Object.fromEntries(
      Object.entries(value).map(([key, inner]) => [key, readable(inner, `${path}.${key}`)]),
    );
  };
  const value = readable(JSON.parse(body), "");
  if (!isChanged) return response;
  const text = body.endsWith("\n") ? `${JSON.stringify(value, undefined, 4)}\n` : JSON.stringify(value);
  return { ...response, headers: { ...headers, ...filteredHeader }, body: text };
}

/**
 * Refuses to show what DNS found in these sources, such as `service/web`, unless the token may read their services. The
 * service behind a prepared query is not known here, so a query needs the right for all.
 * @throws REGISTRY_PERMISSION_DENIED, without the name, which the caller may know only by its address
 */
export function assertReadableSources(sources: readonly string[], rights: Rights): void {
  const { tenant } = rights;
  const isHidden = (source: string) => {
    const [, name] = /^(?:service|service-address|remote\/[^/]+\/service)\/(.*)$/s.exec(source) ?? [];
    // The trace of a tenant leaves out the services of others by itself.
    if (name !== undefined)
      return rights.access("service", tenant ? nameInTenant(tenant, name) : name) === "deny";
    return source.startsWith("query/") && !readsEveryService(rights);
  };
  if (sources.some(isHidden)) throw rights.denied("service", "", "read");
}

/** Responds with the entries whose service the token may read, and those without a service. */
export function readableEntries(call: Call, entries: readonly { readonly service?: string }[]): ApiResponse {
  const rights = call.rights();
  // An export of `*` names no service.
  const seen = entries.filter(
    ({ service }) => service === undefined || service === "*" || rights.access("service", service) !== "deny",
  );
  return json(call, seen, seen.length < entries.length ? filteredHeader : {});
}
