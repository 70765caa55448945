/** Finds the labels of Swarm's services that have no effect in Heddle's networks. Pure. */
import type { Problem } from "../../../base/problems/index.ts";
import type { SwarmNetwork } from "../../../daemon/process/index.ts";
import type { LabelledService } from "./engine-swarm.ts";

const serviceLabel = "heddle.service";
const traefikLabel = "traefik.enable";

/** Only services with one of these labels can have a problem. */
export const watchedLabels = [serviceLabel, traefikLabel];

type Network = Pick<SwarmNetwork, "id" | "name" | "config">;

export function labelProblems(services: readonly LabelledService[], networks: readonly Network[]): Problem[] {
  const own = networks.filter(({ config }) => config !== undefined);
  const namesOf = (isFaulty: (service: LabelledService) => boolean) =>
    [...new Set(services.filter(isFaulty).map(({ name }) => name))].sort();
  // Swarm does not pass the labels of a service on to its containers.
  const unregistered = namesOf((each) => serviceLabel in each.labels && !each.containerLabels[serviceLabel]);
  const unrouted = namesOf((each) => isUnrouted(each, own));
  const problems: Problem[] = [];
  if (unregistered.length > 0)
    problems.push({ code: "configuration-ignored", facts: { kind: "swarmLabel", names: unregistered } });
  if (unrouted.length > 0)
    problems.push({ code: "traefik-labels-unused", facts: { kind: "swarm", names: unrouted } });
  return problems;
}

/** The provider reads addresses from Swarm's API, which has only those that Swarm has assigned (traefik issue 2412). */
function isUnrouted(
  { labels, containerLabels, networkIds }: LabelledService,
  own: readonly Network[],
): boolean {
  if (!/^(true|t|1)$/i.test(labels[traefikLabel] ?? "") || traefikLabel in containerLabels) return false;
  if (Object.keys(labels).some((key) => /\.loadbalancer\.server\.url$/i.test(key))) return false;
  const joined = own.filter(({ id }) => networkIds.includes(id));
  const chosen = labels["traefik.swarm.network"] ?? labels["traefik.docker.network"];
  return joined.some(({ name }) => name === chosen || joined.length === networkIds.length);
}
