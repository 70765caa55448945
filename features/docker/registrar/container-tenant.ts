/**
 * Decides to which tenant the services of a container belong. Pure.
 *
 * The container's addresses tell the tenant. Its services are offered only in that tenant's networks.
 */
import { FabricError, type Fault } from "../../../base/errors/index.ts";
import type { Tenancy } from "../../../base/tenancy/index.ts";
import { swarmLabels } from "../../../registry/index.ts";
import type { ContainerFacts } from "./facts.ts";

export interface KnownNetworks {
  readonly networks: Pick<ReadonlySet<string>, "has">;
  readonly tenancy: Tenancy;
}

/**
 * Addresses without a lease count only if the container has no other: Docker still shows them after the node has lost its
 * lease, but also after a `docker network connect` that was refused.
 */
export function tenantsOf(container: ContainerFacts, tenancy: Tenancy | undefined): readonly string[] {
  const { attachments, otherAddresses = [] } = container.networkOwner ?? container;
  const addresses = attachments.length > 0 ? attachments.flatMap((each) => each.addresses) : otherAddresses;
  return [...new Set(addresses.flatMap((address) => tenancy?.ofAddress(address) ?? []))];
}

/** Returns the facts as far as they concern services. */
export function withinTenant(facts: ContainerFacts, tenant: string, tenancy: Tenancy): ContainerFacts {
  const attachments = facts.attachments.filter(({ addresses }) => tenancy.ofAddress(addresses[0]) === tenant);
  return { ...facts, attachments, otherAddresses: [] };
}

/** For the container of a tenant. Docker does not ask Heddle before it attaches a network of another driver. */
export function bypassProblems({
  attachments,
  otherAddresses = [],
  labels,
}: ContainerFacts): readonly Fault[] {
  if (attachments.length === 0 || otherAddresses.length === 0) return [];
  return [
    {
      summary: `it also has the address ${otherAddresses[0]}, outside of its tenant, where the rules for tenants do not apply`,
      // A port of the ingress mesh puts a task into the network `ingress`.
      fix: labels[swarmLabels.service]
        ? "give its service only the tenant's networks, and publish its ports with mode=host"
        : "recreate it with only the tenant's networks",
    },
  ];
}

/** @throws REGISTRAR_LABEL_INVALID while a service of the container could get the wrong owner */
export function assertOwnerKnown(facts: ContainerFacts, { networks, tenancy }: KnownNetworks): void {
  const refused = (why: string, fix: string) =>
    new FabricError("REGISTRAR_LABEL_INVALID", `register container ${facts.name}: ${why}`, { fix });
  const unknown = facts.attachments.find(({ network }) => !networks.has(network));
  if (unknown) throw refused(`the node does not know network ${unknown.network} yet`, "wait for a server");
  const [tenant, another] = tenantsOf(facts, tenancy);
  if (another) throw refused("it is in the networks of two tenants", "recreate the container");
  if (tenant && withinTenant(facts, tenant, tenancy).attachments.length === 0)
    throw refused("it has lost its address", "recreate the container");
}

/** @throws TENANT_BOUNDARY if a container outside of all tenants asks for a name or an ID of one */
export function assertNoTenantPrefix(name: string, id: string, tenancy: Tenancy | undefined): void {
  const tenant = tenancy?.ofName(name) ?? tenancy?.ofId(id);
  if (tenant === undefined) return;
  throw new FabricError(
    "TENANT_BOUNDARY",
    `register service ${JSON.stringify(name)}: names and IDs that begin with "${tenant}-" belong to tenant ${tenant}`,
    { fix: "choose others with heddle.service and heddle.id, or use a network of that tenant" },
  );
}
