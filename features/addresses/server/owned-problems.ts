/** The problems of public addresses, by owner. The causes can name other owners, so a tenant learns only the kind. */
import type { OwnedProblem, Problem } from "../../../base/problems/index.ts";
import type { TenantScope } from "../../../base/tenancy/index.ts";
import type { ServerWatch } from "../../../daemon/server/index.ts";
import {
  asksForPublicAddress,
  type PublicAddressBook,
  type RegistryReads,
  serviceOwner,
} from "../../../registry/index.ts";
import { failingChecks, readCheckFacts } from "../../fabric-status/checks.ts";
import type { listAnnouncements } from "./announcements.ts";

interface Sources {
  readonly registry: RegistryReads;
  readonly book: Pick<PublicAddressBook, "owners" | "refusals">;
  readonly watch: Pick<ServerWatch, "roster">;
  /** Returns the addresses with a lasting problem, according to the nodes that the tenant sees. */
  readonly failing: (tenant: TenantScope) => ReturnType<typeof listAnnouncements>;
}

const code = "public-address-failing";

export function ownedProblems(
  { registry, book, watch, failing }: Sources,
  tenants: readonly TenantScope[],
): OwnedProblem[] {
  const asks = (name: string) => registry.service(name).some(({ service }) => asksForPublicAddress(service));
  const asking = Map.groupBy(registry.serviceNames().keys().filter(asks), (name) =>
    registry.tenancy.ofName(name),
  );
  const critical = failingChecks(readCheckFacts(registry)).filter(({ status }) => status === "critical");
  // Only the server that gives out the addresses knows its refusals.
  const isFailingElsewhere = watch.roster
    .list()
    .some(({ isSelf, rows }) => !isSelf && rows?.some((row) => row.code === code));
  return tenants.flatMap((tenant) => {
    const addresses = asking.has(tenant.name) ? failing(tenant) : [];
    return (asking.get(tenant.name) ?? []).flatMap((service) => {
      const owner = serviceOwner(service);
      const isRefused =
        book.refusals.has(owner) || (isFailingElsewhere && !book.owners(owner).includes(owner));
      const isCritical = critical.some(({ serviceName }) => serviceName === service);
      const silent = addresses
        .filter((each) => each.owner === owner && (each.announcers.length > 0 || !isCritical))
        .map(
          ({ address, announcers }) =>
            ({ kind: "ownSilent", service, address, isAnnounced: announcers.length > 0 }) as const,
        );
      const found = [...(isRefused ? [{ kind: "ownRefused", service } as const] : []), ...silent];
      return found.map((facts): Problem => ({ code, facts, tenant: tenant.name, mentions: [{ service }] }));
    });
  });
}
