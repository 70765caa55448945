/**
 * Examines the checks, the services and the lost names of each tenant on their own, so that no sentence and no count depends on
 * another owner.
 *
 * Cost: one pass over the services, the failing checks and the nodes for all tenants together.
 */
import type { OwnedProblem, Problem } from "../../base/problems/index.ts";
import type { TenantScope } from "../../base/tenancy/index.ts";
import { lostNamesShape, lostNamesShare } from "../../daemon/process/index.ts";
import {
  allRights,
  type CheckEntry,
  livenessCheckId,
  NetworkReach,
  routerConflicts,
  splitServices,
} from "../../registry/index.ts";
import { failingChecks, readCheckFacts } from "./checks.ts";
import { type LostNameFacts, lostNameProblems } from "./lost-names.ts";
import { readItems } from "./node-facts.ts";
import type { FabricObserverOptions } from "./observer.ts";
import { splitServiceProblems } from "./split-services.ts";

/** @throws STORE_UNAVAILABLE */
export async function ownedProblems(
  { registry, reports, fabric }: Pick<FabricObserverOptions, "registry" | "reports" | "fabric">,
  tenants: readonly TenantScope[],
): Promise<OwnedProblem[]> {
  const { tenancy } = registry;
  const networks = Map.groupBy(await fabric.networks(), ({ name }) => tenancy.ofNetwork(name));
  const services = Map.groupBy(registry.serviceNames(), ([name]) => tenancy.ofName(name));
  const failing = failingChecks(readCheckFacts(registry));
  const checks = Map.groupBy(failing, ({ serviceName }) => tenancy.ofName(serviceName));
  // The warning of an operator's node does a tenant no harm.
  const ofNodes = failing.filter(
    ({ id, node, serviceId, status }) =>
      serviceId === "" &&
      id !== livenessCheckId &&
      (status === "critical" || registry.node(node)?.fabric?.tenant),
  );
  const witnesses = readItems({ registry, reports }, lostNamesShare, lostNamesShape);
  const lost = Map.groupBy(witnesses, ({ name, network }) =>
    network === undefined ? tenancy.ofName(name) : tenancy.ofNetwork(network),
  );
  return tenants.flatMap(({ name: tenant, createdAtMs, seesNode, usesNode }) => {
    const catalog = {
      serviceNames: () => new Map(services.get(tenant)),
      service: (name: string) => registry.service(name),
    };
    const split = splitServices(catalog, new NetworkReach(networks.get(tenant) ?? []));
    const found: OwnedProblem[] = [
      ...checkProblems([...(checks.get(tenant) ?? []), ...ofNodes].filter(({ node }) => usesNode(node))),
      ...lostNames(
        (lost.get(tenant) ?? []).filter(({ node, sinceMs }) => seesNode(node) && sinceMs >= createdAtMs),
      ),
      ...splitServiceProblems(split, allRights).map((each) => ({
        ...each,
        mentions: [{ service: each.subject }],
      })),
      ...routerConflicts(catalog).map(
        ({ subject, setting, instances }): Problem => ({
          code: "router-conflict",
          facts: { kind: "own", subject, setting },
          mentions: instances.map(({ service }) => ({ service: service.name })),
        }),
      ),
    ];
    return found.map((problem) => ({ ...problem, tenant }));
  });
}

/** One problem per service or node, and state. */
function checkProblems(checks: readonly CheckEntry[]): OwnedProblem[] {
  const groups = Map.groupBy(checks, ({ serviceName, node, status }) =>
    JSON.stringify([status, serviceName, serviceName === "" && node]),
  );
  return [...groups]
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([, alike]) => {
      const { serviceName: service, node, status } = alike[0] as CheckEntry;
      return {
        code: "check-failing",
        facts: { kind: "own", service, node, status },
        mentions: [...(service === "" ? [] : [{ service }]), ...alike.map(({ node }) => ({ node }))],
      };
    });
}

function lostNames(lost: readonly LostNameFacts[]): OwnedProblem[] {
  return [...Map.groupBy(lost, ({ name, network }) => `${name} ${network}`).values()].flatMap((alike) => {
    const mentions = alike.flatMap(({ name, network, node }) =>
      network === undefined ? [{ node }, { service: name }] : { node },
    );
    return lostNameProblems(alike, allRights).map((problem) => ({ ...problem, mentions }));
  });
}
