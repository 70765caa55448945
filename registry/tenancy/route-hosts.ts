/**
 * The host names in the tags that are rules of Traefik. One Traefik serves all tenants, so a host name belongs to the first
 * owner that registers it. A tenant keeps it during a deployment, because name-holder.ts records it.
 *
 * Cost: one pass over all instances for a host name that its tenant does not hold yet.
 * Source: https://doc.traefik.io/traefik/reference/routing-configuration/http/routing/rules-and-priority/
 */
import { FabricError } from "../../base/errors/index.ts";
import { identityOf, type TenantRecord } from "../../base/tenancy/index.ts";
import { heldHostsPrefix } from "../acl/acl-codec.ts";
import type { ServiceRecord } from "../model.ts";
import type { RegistryReads } from "../reads.ts";

const rule = /^traefik\.(?:http|tcp)\.routers\.[^=]+\.rule\s*=/i;
const matcher = /\bHost(?:SNI|Header)?\s*\(([^)]*)\)/gi;
const hostName = /["`]([\w*][\w.-]{1,252})["`]/g;

/** Returns the names in lower case, without a final dot. */
export function hostsOf({ tags = [] }: Partial<Pick<ServiceRecord, "tags">>): readonly string[] {
  return tags
    .filter((tag) => rule.test(tag))
    .flatMap((tag) => [...tag.matchAll(matcher)].flatMap(([, names = ""]) => [...names.matchAll(hostName)]))
    .map(([, name = ""]) => name.toLowerCase().replace(/\.$/, ""));
}

/** Returns the host names in the current instances of a tenant, or of the operator. */
export function hostsOfOwner(
  registry: Pick<RegistryReads, "serviceNames" | "service" | "tenancy">,
  isOwner: (tenant: string | undefined) => boolean,
): ReadonlySet<string> {
  const names = [...registry.serviceNames().keys()].filter((name) => isOwner(registry.tenancy.ofName(name)));
  return new Set(names.flatMap((name) => registry.service(name).flatMap(({ service }) => hostsOf(service))));
}

/** The refusal names nothing of the other owner. @throws TENANT_BOUNDARY */
export function assertOwnHosts(registry: RegistryReads, tenant: TenantRecord, service: ServiceRecord): void {
  const holds = (owner: TenantRecord, host: string) =>
    registry.acl.revisionOf(`${heldHostsPrefix}${identityOf(owner)}/${host}`) > 0;
  const fresh = hostsOf(service).filter((host) => !holds(tenant, host));
  if (fresh.length === 0) return;
  const own = hostsOfOwner(registry, (owner) => owner === tenant.name);
  const others = hostsOfOwner(registry, (owner) => owner !== tenant.name);
  const isTaken = (host: string) =>
    others.has(host) || registry.tenancy.tenants.values().some((owner) => holds(owner, host));
  const taken = fresh.find((host) => !own.has(host) && isTaken(host));
  if (taken === undefined) return;
  throw new FabricError(
    "TENANT_BOUNDARY",
    `register service ${JSON.stringify(service.name)}: the host name ${taken} in its rule for Traefik has another owner`,
    { fix: "choose another host name" },
  );
}
