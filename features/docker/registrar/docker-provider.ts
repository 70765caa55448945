/**
 * Finds the containers in Heddle's networks that no Traefik can route to, by the provider that a Traefik on this host uses.
 * Pure.
 *
 * Docker shows no ports for a container of a network plugin, so the Docker provider finds none either.
 */
import type { Advice } from "../../../base/problems/index.ts";
import { someOf } from "../../../base/text/index.ts";
import type { ContainerFacts } from "./facts.ts";
import { isIgnored, readFields } from "./fields.ts";
import { allServicesHave, isRouted, portSetting, urlSetting } from "./traefik-labels.ts";

export function unroutedContainers(
  containers: readonly ContainerFacts[],
  copiesTraefikLabels: boolean,
): Advice | undefined {
  const routed = containers.filter((each) => each.attachments.length > 0 && isRouted(each));
  const named = (some: readonly ContainerFacts[]) => someOf(some.map(({ name }) => name).sort());
  if (containers.some(readsDocker)) {
    const portless = routed.filter((each) => !allServicesHave(each, portSetting, urlSetting));
    if (portless.length === 0) return undefined;
    return {
      summary: `Traefik's Docker provider finds no port in Heddle's networks, and skips ${named(portless)}`,
      fix: `add the label traefik.http.services.NAME.${portSetting}`,
    };
  }
  if (copiesTraefikLabels) return undefined;
  const hidden = routed.filter(
    ({ labels, environment }) => !isIgnored(readFields(labels, environment).common),
  );
  if (hidden.length === 0) return undefined;
  return {
    summary: `Traefik's labels of ${named(hidden)} are not in the catalog, so Traefik answers 404`,
    fix: "add `docker-tags: traefik` to /etc/heddle/heddle.yaml and restart Heddle; if Traefik reads this engine itself, add the label heddle.ignore=true",
  };
}

/** A provider that only a file configures is guessed from the network, because the catalog is on the host's loopback. */
function readsDocker({ image, command = [], environment, onHostNetwork }: ContainerFacts): boolean {
  if (!/(^|\/)traefik(:|@|$)/.test(image)) return false;
  const settings = [...command, ...Object.keys(environment)].join();
  return !/providers.consulcatalog/i.test(settings) && (/providers.docker/i.test(settings) || !onHostNetwork);
}
