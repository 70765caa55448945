/**
 * Makes a container with Traefik's labels a service that Traefik's Consul catalog provider routes to, as its Docker provider
 * would. Traefik runs in the network of some host, so values that assume a shared Docker network are rewritten. Pure.
 *
 * Sources: https://doc.traefik.io/traefik/providers/docker/ and …/consul-catalog/
 */
import { FabricError } from "../../../base/errors/index.ts";
import { type CheckDefinition, composeName, containerServiceName } from "../../../registry/index.ts";
import type { Attachment, ContainerFacts } from "./facts.ts";
import type { ServiceFields } from "./fields.ts";

const portLabel = /^traefik\.(http|tcp|udp)\.services\.[^.]+\.loadbalancer\.server\.port$/i;
/** Labels whose values refer to other objects, possibly with the name of their provider. */
const referenceLabel = /\.(middlewares|service|serverstransport|fallback|name)(\[\d+\])?$/i;
const urlLabel = /\.(forwardauth\.address|server\.url)$/i;

/** The values that Traefik reads as true. */
export function isRouted({ labels }: Pick<ContainerFacts, "labels">): boolean {
  return Object.entries(labels).some(
    ([key, value]) => /^traefik\.enable$/i.test(key) && /^(true|t|1)$/i.test(value),
  );
}

/** Adds a name, a port and a network, unless the container's own settings have them. */
export function withTraefikFields(
  fields: ServiceFields,
  { name, labels, attachments }: ContainerFacts,
  isInternal: (network: string) => boolean,
): ServiceFields {
  const defaults = new Map<string, string>();
  const reachable = attachments.filter(({ network }) => !isInternal(network));
  const chosen =
    reachable.find(({ dockerNetwork }) => dockerNetwork === labels["traefik.docker.network"]) ?? reachable[0];
  if (chosen) defaults.set("network", chosen.network);
  if (![...fields.byPort.values()].some((own) => own.has("name"))) {
    defaults.set("name", composeName(labels) ?? name);
    const [key = "", port] = sortedLabels(labels).find(([each]) => portLabel.test(each)) ?? [];
    if (port) defaults.set("port", /^traefik\.udp/i.test(key) ? `${port}/udp` : port);
  }
  return { ...fields, common: new Map([...defaults, ...fields.common]) };
}

/** @throws REGISTRAR_LABEL_INVALID if requests could only fail */
export function assertRoutable(
  { name }: ContainerFacts,
  hasPort: boolean,
  isInInternalNetwork: boolean,
): void {
  const refused = (why: string) =>
    new FabricError("REGISTRAR_LABEL_INVALID", `register container ${name} for Traefik: ${why}`);
  if (!hasPort)
    throw refused("it exposes no port; add the label traefik.http.services.NAME.loadbalancer.server.port");
  if (isInInternalNetwork)
    throw refused("no node can reach an internal network; add a network that is not internal");
}

/**
 * Traefik's watch notices only changes of names, tags and checks, so every instance gets a check that names its address. A
 * probe would not do, because the port of a label may be a dummy.
 */
export function runningCheck(serviceId: string, place: string): CheckDefinition {
  return {
    id: `running:${serviceId}`,
    name: `Container runs at ${place}`,
    probe: { kind: "docker" },
    status: "passing",
  };
}

/** `attachment` is the one whose address the instance has. */
export function traefikTags(facts: ContainerFacts, attachment: Attachment | undefined): readonly string[] {
  const rewritten = (key: string, value: string) => {
    // Objects that labels define now belong to another provider.
    if (referenceLabel.test(key)) return value.replace(/@docker(?=\s*(,|$))/g, "@consulcatalog");
    if (urlLabel.test(key))
      return value.replace(/(?<=^https?:\/\/)[\w-]+(?=[:/]|$)/, (host) => fullName(host, attachment));
    if (!portLabel.test(key) || attachment || facts.onHostNetwork) return value;
    // Any other port of the host belongs to another program.
    return `${facts.published.find(({ number, isHostOnly }) => `${number}` === value && !isHostOnly)?.hostPort ?? 0}`;
  };
  return sortedLabels(facts.labels)
    .filter(([key]) => /^traefik\./i.test(key))
    .map(([key, value]) =>
      /^traefik\.enable$/i.test(key) ? "traefik.enable=true" : `${key}=${rewritten(key, value)}`,
    );
}

/** Only the container's own names are certain to be names of containers. */
function fullName(host: string, attachment: Attachment | undefined): string {
  return attachment?.names.includes(host.toLowerCase())
    ? `${containerServiceName(host, attachment.network)}.heddle`
    : host;
}

function sortedLabels(labels: ContainerFacts["labels"]): readonly (readonly [string, string])[] {
  return Object.entries(labels).sort(([a], [b]) => (a < b ? -1 : 1));
}
