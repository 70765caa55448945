/**
 * Finds the containers in Heddle's networks that no Traefik can route to, by the provider that a Traefik on this host uses.
 * Pure.
 *
 * Docker shows no ports for a container of a network plugin, so the Docker provider finds none either.
 */
import type { Problem } from "../../../base/problems/index.ts";
import type { ContainerFacts } from "./facts.ts";
import { isIgnored, readFields } from "./fields.ts";
import { allServicesHave, isRouted, isTraefik, portSetting, urlSetting } from "./traefik-labels.ts";

export function unroutedContainers(
  containers: readonly ContainerFacts[],
  copiesTraefikLabels: boolean,
): Problem<"traefik-labels-unused"> | undefined {
  // Traefik's Swarm provider may reach a task through an overlay.
  const hasOverlay = ({ task, otherAddresses }: ContainerFacts) => task && otherAddresses;
  const routed = containers.filter(
    (each) => each.attachments.length > 0 && isRouted(each) && !hasOverlay(each),
  );
  const problem = (kind: "portless" | "hidden", some: readonly ContainerFacts[]) => {
    const facts = { kind, names: some.map(({ name }) => name).sort(), portSetting };
    return some.length > 0 ? ({ code: "traefik-labels-unused", facts } as const) : undefined;
  };
  if (containers.some(readsDocker))
    return problem(
      "portless",
      routed.filter((each) => !allServicesHave(each, portSetting, urlSetting)),
    );
  if (copiesTraefikLabels) return undefined;
  const hidden = routed.filter(
    ({ labels, environment }) => !isIgnored(readFields(labels, environment).common),
  );
  return problem("hidden", hidden);
}

/** A provider that only a file configures is guessed from the network, because the catalog is on the host's loopback. */
function readsDocker({ image, command = [], environment, onHostNetwork, task }: ContainerFacts): boolean {
  // The managers examine a Traefik that is a Swarm's service.
  if (task || !isTraefik(image)) return false;
  const settings = [...command, ...Object.keys(environment)].join();
  return !/providers.consulcatalog/i.test(settings) && (/providers.docker/i.test(settings) || !onHostNetwork);
}
