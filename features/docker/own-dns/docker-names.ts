/** Finds the containers for which Docker's resolver would miss a name or give a wrong one, and the names that it knows. Pure. */
import { familyOf, type Ip } from "../../../base/addr/index.ts";
import type { LocalHolder, Rivals } from "../../../dns/index.ts";
import { projectOf, swarmLabels } from "../../../registry/index.ts";
import { hasOwnDns } from "../engine-dns/other-resolvers.ts";
import type { ContainerFacts } from "../registrar/facts.ts";

type Containers = readonly ContainerFacts[];

/** Returns the address under which a container asks Heddle. */
export function clientAddress({ attachments }: ContainerFacts): Ip | undefined {
  return attachments.flatMap(({ addresses }) => addresses).find((ip) => familyOf(ip) === 4);
}

export function isInSwarm({ attachments }: ContainerFacts): boolean {
  return attachments.some(({ swarmId }) => swarmId);
}

/**
 * Returns true if Heddle must answer a container before Docker. With `ndots`, Docker forwards no name without a dot, and some
 * versions forward nothing for a container without a gateway (moby issue 47822). It knows no stacks or projects (moby issue 42831),
 * and would give out the container of a second project before the agent has inspected it.
 * @param isRaised false while nodes of the previous release, which publish no stacks and no claims, may run
 */
export function needsDiversion(facts: ContainerFacts, isRaised: boolean): boolean {
  return (
    hasOwnDns(facts) ||
    facts.hasNdots ||
    !facts.hasGateway ||
    (isRaised && (isInSwarm(facts) || projectOf(facts.labels) !== undefined))
  );
}

/** Returns true for a container that belongs to no project and no Swarm service. */
export function isPlain({ labels }: ContainerFacts): boolean {
  return projectOf(labels) === undefined && !labels[swarmLabels.service];
}

export function localHolders(name: string, running: Containers): LocalHolder[] {
  return running.flatMap(({ labels, attachments }) =>
    attachments
      .filter(
        ({ names, addedName }) => names.includes(name) && name !== addedName && !labels[swarmLabels.service],
      )
      .map(({ network, addresses }) => ({ network, addresses, project: projectOf(labels) })),
  );
}

export function rivalsOf(client: ContainerFacts, name: string, running: Containers): Rivals {
  const holders = running.filter((each) => namesOutside(client, each).includes(name));
  const { own = [], others = [] } = Object.groupBy(holders, ({ labels }) =>
    projectOf(labels) === projectOf(client.labels) ? "own" : "others",
  );
  const joined = own
    .flatMap(({ otherNetworks = [] }) => otherNetworks)
    .filter(({ names }) => names.includes(name));
  // Docker also answers from one network only.
  const first = client.otherNetworks?.find(({ id }) => joined.some((each) => each.id === id));
  return {
    isInOverlay: client.task?.overlayNames.includes(name) ?? false,
    own: joined.flatMap(({ id, addresses }) => (id === first?.id ? addresses : [])),
    others: others.length === 0 ? "none" : others.every(isPlain) ? "plain" : "foreign",
  };
}

/** Returns the names by which Docker finds this host's containers of other projects, without those that only one project can have. */
export function foreignNames(client: ContainerFacts, running: Containers): ReadonlySet<string> {
  const isShared = (network: string | undefined) =>
    client.attachments.some(({ dockerNetwork }) => dockerNetwork === network);
  const namesOf = (other: ContainerFacts) => {
    const project = projectOf(other.labels);
    if (project === projectOf(client.labels)) return [];
    const inside = other.attachments.flatMap((each) => (isShared(each.dockerNetwork) ? each.names : []));
    const unique = [other.id.slice(0, 12), ...(project ? [`${project}-`, `${project}_`] : [])];
    return [...inside, ...namesOutside(client, other)].filter(
      (name) => !unique.some((start) => name.startsWith(start)),
    );
  };
  return new Set(running.flatMap(namesOf));
}

function namesOutside(client: ContainerFacts, other: ContainerFacts): readonly string[] {
  const shared = (client.otherNetworks ?? []).map(({ id }) => id);
  return (other.otherNetworks ?? []).flatMap(({ id, names }) => (shared.includes(id) ? names : []));
}
