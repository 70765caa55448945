/** The problems of Docker's containers, per tenant. The rules are those of the node's status, applied to one tenant's containers. */

import type { ComponentStatus } from "../../api/index.ts";
import { type OwnedProblem, shown, wordsOf } from "../../base/problems/index.ts";
import type { Owners } from "../../daemon/agent/index.ts";
import { tenantsOf } from "./registrar/container-tenant.ts";
import { unroutedContainers } from "./registrar/docker-provider.ts";
import type { ContainerFacts } from "./registrar/facts.ts";

const ofOperatorOnly = "; only the operator can change Docker, the agent or a pool";

/** `rowsOf` returns the rows of the status for a node with only these containers. */
export function containerProblems(
  owners: Owners,
  containers: readonly ContainerFacts[],
  copiesTraefikLabels: boolean,
  rowsOf: (containers: readonly ContainerFacts[]) => readonly ComponentStatus[],
): OwnedProblem[] {
  const { tenancy } = owners;
  const ownerOf = (container: ContainerFacts) => {
    const [tenant, another] = tenantsOf(container, tenancy);
    return another === undefined ? tenant : undefined;
  };
  // The operator's Traefik serves the tenants too. Without their networks, these containers are never named.
  const ofOperator = containers
    .filter((each) => tenantsOf(each, tenancy).length === 0)
    .map((each) => ({ ...each, attachments: [] }));
  return owners.each(containers, ownerOf, (all, tenant) => {
    const own = all.map((each) => ({
      ...each,
      attachments: each.attachments.filter(({ network }) => tenancy.ofNetwork(network) === tenant),
    }));
    const unrouted = unroutedContainers([...own, ...ofOperator], copiesTraefikLabels);
    // A team can change its labels, but not the agent's configuration.
    const ask = unrouted?.facts.kind === "portless" ? "" : "ask the operator to ";
    const ofTraefik = unrouted ? [{ ...shown(unrouted), fix: ask + wordsOf(unrouted).fix }] : [];
    const ofRows = rowsOf(own).flatMap(({ problems = [] }) => problems);
    return [
      { problems: [...ofTraefik, ...ofRows.map((each) => ({ ...each, fix: each.fix + ofOperatorOnly }))] },
    ];
  });
}
