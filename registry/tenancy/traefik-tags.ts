/**
 * The rules for tags that configure Traefik, of which one serves all tenants.
 *
 * - A host name, and the name of a router, service or middleware, belongs to the first owner that registers it. Traefik would
 *   merge the services of one name. An owner keeps its names during a deployment, because name-holder.ts records them.
 * - A tenant's routers match only literal host names, and lead only into its own networks.
 *
 * Cost: one pass over all instances for a name that its tenant does not hold yet.
 * Source: https://doc.traefik.io/traefik/reference/routing-configuration/other-providers/consul-catalog/
 */
import { FabricError, type Fault } from "../../base/errors/index.ts";
import { identityOf, type Tenancy, type TenantRecord } from "../../base/tenancy/index.ts";
import { heldHostsPrefix } from "../acl/acl-codec.ts";
import { parseContainerService, type ServiceRecord } from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import { hostOfUrl } from "./tenant-services.ts";

/** Holds the operator's names. No tenant can have its name. */
export const operatorHolder: TenantRecord = { name: "-", createdAtMs: 0, quotas: {} };

type Tagged = Pick<ServiceRecord, "name" | "tags">;

const settingTag = /^traefik\.(http|tcp|udp)\.([^.=]+?)s?\.([^.=]+)\.?([^=]*)=(.*)$/s;
const matcher = /(\w+)\s*\(((?:"[^"\\]*"|`[^`]*`|[\s,])*)\)/g;
const literalHost = /(?<=["`])\w[\w.-]{0,252}(?=["`])/g;

/** Splits a tag such as `traefik.http.routers.shop.rule=VALUE`, in lower case. */
function settingsOf({ tags }: Tagged) {
  return tags.flatMap((tag) => {
    const [isSetting, protocol = "", kind = "", name = "", key = "", value = ""] =
      settingTag.exec(tag.toLowerCase().toWellFormed()) ?? [];
    return isSetting ? { protocol, kind, name, key: key.trim(), value: value.trim() } : [];
  });
}

/** Returns the host names of one matcher; none unless all of its arguments are literal. */
function hostsOfMatcher(matcherName: string, values: string): readonly string[] {
  const isLiteral =
    /^host(sni|header)?$/.test(matcherName) && /^[\s,"`]*$/.test(values.replace(literalHost, ""));
  return isLiteral ? (values.match(literalHost) ?? []).map((host) => host.replace(/\.$/, "")) : [];
}

/** Returns true if every request that the rule matches has one of its literal host names. */
function isBounded(rule: string): boolean {
  const judge = (flat: string) =>
    flat.split("||").every((alternative) => alternative.split("&&").includes("+")) ? "+" : "-";
  if (/[+-]/.test(rule.replace(matcher, ""))) return false;
  let rest = rule
    .replace(matcher, (_, name, values) => (hostsOfMatcher(name, values).length > 0 ? "+" : "-"))
    .replace(/\s/g, "");
  for (let before = ""; before !== rest;) {
    before = rest;
    rest = rest.replace(/\(([!&|+-]*)\)/g, (_, flat) => judge(flat));
  }
  return /^[!&|+-]+$/.test(rest) && judge(rest) === "+";
}

/** Returns the host names, and the objects that the tags define or send requests to, such as `http/service/shop`. */
export function claimsOf(service: Tagged): readonly string[] {
  if (!service.tags.some((tag) => tag.startsWith("traefik."))) return [];
  const settings = settingsOf(service);
  const claims = settings.flatMap(({ protocol, kind, name, key, value }) => [
    `${protocol}/${kind}/${name}`,
    ...(isServiceReference(key) && !/@(?!consulcatalog$)/.test(value)
      ? [`${protocol}/service/${value.split("@")[0]}`]
      : []),
    ...(key === "rule" ? value.matchAll(matcher) : [].values()).flatMap(([, matcherName = "", values = ""]) =>
      hostsOfMatcher(matcherName, values),
    ),
  ]);
  // Traefik names what the tags leave out after the service, also the host of a router without a rule.
  const own = (service.name.toLowerCase().match(/[\p{L}\p{N}]+/gu) ?? []).join("-");
  const ofKind = (kind: string) => settings.filter((each) => each.protocol === "http" && each.kind === kind);
  const defaults = ["router", "service"].flatMap((kind) =>
    ofKind(kind).length > 0 ? [] : `http/${kind}/${own}`,
  );
  const routers = [...Map.groupBy(ofKind("router"), ({ name }) => name).values()];
  const hasRules = routers.length > 0 && routers.every((each) => each.some(({ key }) => key === "rule"));
  return [...new Set([...claims, ...defaults, ...(hasRules ? [] : [own])])];
}

const isServiceReference = (key: string) =>
  /(^|\.)(service|fallback)$|^(weighted|mirroring)\..*\.name$/.test(key);

/** Returns the claims of the catalog's middlewares that the tags use. */
function middlewaresOf(service: Tagged): readonly string[] {
  return settingsOf(service).flatMap(({ protocol, key, value }) =>
    (/(^|\.)middlewares(\[\d+\])?$/.test(key) ? value.split(",") : []).map(
      (name) => `${protocol}/middleware/${name.trim().replace(/@consulcatalog$/, "")}`,
    ),
  );
}

/** Returns the claims of the current instances of a tenant, or of the operator. */
export function claimsOfOwner(
  registry: Pick<RegistryReads, "serviceNames" | "service" | "tenancy">,
  isOwner: (tenant: string | undefined) => boolean,
  read = claimsOf,
): ReadonlySet<string> {
  const names = [...registry.serviceNames().keys()].filter((name) => isOwner(registry.tenancy.ofName(name)));
  return new Set(names.flatMap((name) => registry.service(name).flatMap(({ service }) => read(service))));
}

/** Returns the first setting by which a tenant's service would get the requests of others, or send requests to them. */
function openSettingOf(service: Tagged, tenant: string, tenancy: Tenancy): Fault | undefined {
  const isOwn = (host: string) => {
    const network =
      parseContainerService(host.replace(/\.heddle\.?$/, ""))?.network ?? tenancy.networkAt(host);
    return tenancy.networksOf(tenant).some(({ name }) => name.toLowerCase() === network?.toLowerCase());
  };
  for (const { protocol, kind, name, key, value } of settingsOf(service)) {
    const subject = `its Traefik ${kind} ${name}`;
    if (kind === "router" && (protocol === "udp" || (key === "rule" && value !== "" && !isBounded(value))))
      return {
        summary: `${subject} could match the requests of others`,
        fix: "limit its rule to host names, as in Host(`shop.example`) && PathPrefix(`/api`), or publish a port",
      };
    const isOutside = isServiceReference(key)
      ? /@(?!consulcatalog$)/.test(value) && value !== "noop@internal"
      : /^(forwardauth\.address|loadbalancer\..*\.(url|address))$/.test(key) && !isOwn(hostOfUrl(value));
    if (isOutside)
      return {
        summary: `${subject} leads out of the networks of tenant ${tenant}`,
        fix: "use a container of the tenant, or ask the operator to define it in a file of Traefik",
      };
  }
  return undefined;
}

type Holdings = Pick<RegistryReads, "acl" | "tenancy">;

function holds({ acl }: Holdings, owner: TenantRecord, claim: string): boolean {
  return acl.revisionOf(`${heldHostsPrefix}${identityOf(owner)}/${claim}`) > 0;
}

/** It names nothing of the other owner. */
function takenFault(claim: string): Fault {
  const [, kind = "host", name = claim] = claim.split("/");
  return {
    summary: `the ${kind} name ${name} in its tags for Traefik has another owner`,
    fix: `choose another ${kind} name`,
  };
}

/** Returns a fault of the rules that hold from the finish of the upgrade on. @param tenant undefined for the operator */
export function routeFaultOf(
  registry: Holdings,
  tenant: TenantRecord | undefined,
  service: Tagged,
): Fault | undefined {
  // A middleware sees the requests, and can add a secret to them. The operator's are for all.
  const borrowed = middlewaresOf(service).find(
    (claim) =>
      ![tenant ?? operatorHolder, operatorHolder].some((owner) => holds(registry, owner, claim)) &&
      registry.tenancy.tenants.values().some((other) => holds(registry, other, claim)),
  );
  return borrowed ? takenFault(borrowed) : tenant && openSettingOf(service, tenant.name, registry.tenancy);
}

/** @param tenant undefined for the operator @throws TENANT_BOUNDARY */
export function assertOwnRoutes(
  registry: RegistryReads,
  tenant: TenantRecord | undefined,
  service: ServiceRecord,
): void {
  const fault = registry.acl.isRaised
    ? (routeFaultOf(registry, tenant, service) ?? takenNameOf(registry, tenant, service))
    : tenant && takenNameOf(registry, tenant, service);
  if (!fault) return;
  const { summary, fix } = fault;
  throw new FabricError("TENANT_BOUNDARY", `register service ${JSON.stringify(service.name)}: ${summary}`, {
    fix,
  });
}

function takenNameOf(
  registry: RegistryReads,
  tenant: TenantRecord | undefined,
  service: Tagged,
): Fault | undefined {
  const isHeld = (claim: string) =>
    [operatorHolder, ...registry.tenancy.tenants.values()].some((owner) => holds(registry, owner, claim));
  // The operator may share a tenant's host name on purpose.
  const doubtful = claimsOf(service).filter(
    (claim) =>
      !holds(registry, tenant ?? operatorHolder, claim) && (tenant || (claim.includes("/") && isHeld(claim))),
  );
  if (doubtful.length === 0) return undefined;
  const own = claimsOfOwner(registry, (owner) => owner === tenant?.name);
  // A tenant must not define a middleware that the routers of others already name.
  const others = claimsOfOwner(
    registry,
    (owner) => owner !== tenant?.name,
    (each) => [...claimsOf(each), ...middlewaresOf(each)],
  );
  const taken = doubtful.find((claim) => !own.has(claim) && (others.has(claim) || isHeld(claim)));
  return taken === undefined ? undefined : takenFault(taken);
}
