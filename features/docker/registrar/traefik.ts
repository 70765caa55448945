/**
 * Makes a container with Traefik's labels a service that Traefik's Consul catalog provider routes to, as its Docker provider
 * would. The catalog provider derives other default names and ports, so the tags spell those out. Traefik runs in the
 * network of some host, so values that assume a shared Docker network are rewritten or reported. Pure.
 *
 * Traefik drops a router that two instances define differently. Tags must therefore result in the same routers as those of
 * the previous release, and may only add further ones.
 *
 * Sources: https://doc.traefik.io/traefik/providers/docker/ and …/consul-catalog/
 */
import { FabricError, type Fault } from "../../../base/errors/index.ts";
import { shownName } from "../../../base/text/index.ts";
import {
  type CheckDefinition,
  composeLabels,
  composeName,
  containerServiceName,
  defaultAgentLimits,
  swarmLabels,
} from "../../../registry/index.ts";
import type { Attachment, ContainerFacts } from "./facts.ts";
import type { ServiceFields } from "./fields.ts";
import { reachFix } from "./place.ts";
import {
  defaultName,
  isTrue,
  normalize,
  portSetting,
  type RouteProtocol,
  type Section,
  sectionsOf,
  type TraefikObject,
  traefikLabel,
  traefikLabels,
  urlSetting,
} from "./traefik-labels.ts";

/** The instance that gets the tags. */
export interface RoutedInstance {
  readonly name: string;
  /** Adds the prefix of the container's tenant to a default name. */
  readonly scoped: (name: string) => string;
  /** Set if the instance has the container's address in the fabric. */
  readonly attachment: Attachment | undefined;
  /** The container's port behind the instance; undefined if the labels need none. */
  readonly port: number | undefined;
  /** True if a label of Heddle chose that port, which then replaces the lowest exposed one. */
  readonly isPortChosen: boolean;
  /** True if `heddle.tags` defines routers or services. Those are written for the catalog provider and its defaults. */
  readonly hasRoutingTags: boolean;
  /** Returns the port at the instance's address that leads to a port of the container. */
  readonly outerPort: (number: number, protocol: "tcp" | "udp") => number | undefined;
}

export interface Route {
  readonly tags: readonly string[];
  /** A further instance, if a router has the default rule, which Traefik derives from the name of the instance. */
  readonly twin?: { readonly name: string; readonly tags: readonly string[] };
  readonly problems: readonly Fault[];
}

type Labels = Map<string, string>;

const portLabel = /^traefik\.(http|tcp|udp)\.services\.[^.]+\.loadbalancer\.server\.port$/i;
/** Labels whose values refer to other objects, possibly with the name of their provider. */
const referenceLabel = /\.(middlewares|service|serverstransport|fallback|name)(\[\d+\])?$/i;
const urlLabel = /\.(forwardauth\.address|server\.url)$/i;
const shortHost = /(?<=^\w+:\/\/)(?!localhost\b)[\w-]+(?=[:/]|$)/;
const loopbackUrl = /^\w+:\/\/(?:localhost|127\.[\d.]+|\[::1\])(?::(\d+))?(?:\/|$)/;

/** Adds a name, a port and a network, unless the container's own settings have them. */
export function withTraefikFields(
  fields: ServiceFields,
  facts: ContainerFacts,
  isInternal: (network: string) => boolean,
): ServiceFields {
  const defaults = new Map<string, string>();
  const reachable = facts.attachments.filter(({ network }) => !isInternal(network));
  const requested =
    traefikLabel(facts, "swarm.network") ??
    traefikLabel(facts.networkOwner ?? facts, "docker.network") ??
    traefikLabel(facts, "docker.network");
  const chosen = reachable.find(({ dockerNetwork }) => dockerNetwork === requested) ?? reachable[0];
  if (chosen) defaults.set("network", chosen.network);
  if (![...fields.byPort.values()].some((own) => own.has("name"))) {
    defaults.set("name", composeName(facts.labels) ?? facts.labels[swarmLabels.service] ?? facts.name);
    const [key = "", port] = traefikLabels(facts).find(([each]) => portLabel.test(each)) ?? [];
    if (port) defaults.set("port", /^traefik\.udp/i.test(key) ? `${port}/udp` : port);
  }
  return { ...fields, common: new Map([...defaults, ...fields.common]) };
}

/** @throws REGISTRAR_LABEL_INVALID if requests could only fail */
export function assertRoutable(facts: ContainerFacts, hasPort: boolean, isInInternalNetwork: boolean): void {
  if (!hasPort)
    throw refused(
      facts,
      "it exposes no port",
      "add the label traefik.http.services.NAME.loadbalancer.server.port",
    );
  if (isInInternalNetwork)
    throw refused(
      facts,
      "Heddle routes no outside request into an internal network",
      "add a network that is not internal",
    );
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

/** The Docker provider routes such a container by default. Heddle cannot know whether Traefik had that setting. */
export function unenabledProblems(facts: ContainerFacts): readonly Fault[] {
  const hasRoute = traefikLabels(facts).some(([key]) => /^traefik\.(http|tcp|udp)\./i.test(key));
  return hasRoute && traefikLabel(facts, "enable") === undefined
    ? [
        {
          summary: "its labels for Traefik are not published",
          fix: "add the label traefik.enable=true, or traefik.enable=false",
        },
      ]
    : [];
}

/** @throws REGISTRAR_LABEL_INVALID */
export function planRoute(facts: ContainerFacts, instance: RoutedInstance): Route {
  const problems: Fault[] = [];
  const sections = instance.hasRoutingTags ? [] : sectionsOf(facts);
  const names = {
    own: normalize(instance.scoped(instance.name)),
    docker: instance.scoped(defaultName(facts)),
  };
  const tagsOf = (isTwin: boolean) => {
    const labels: Labels = new Map(traefikLabels(facts).filter(([key]) => !/^traefik\.enable$/i.test(key)));
    for (const section of sections) {
      spellOutServices(labels, section, defaultPort(facts, instance, section.protocol), names, isTwin);
      if (isTwin)
        for (const router of section.routers) if (hasDefaultRule(section, router)) rename(labels, router);
    }
    // For templates and constraints, which see no other labels.
    for (const key of [composeLabels.project, composeLabels.service])
      if (facts.labels[key]) labels.set(`traefik.${key}`, facts.labels[key]);
    labels.set("traefik.container", facts.name);
    const tags = [...labels].map(
      ([key, value]) => `${key}=${rewritten(facts, instance, key, value, problems)}`,
    );
    return ["traefik.enable=true", ...tags];
  };
  const tags = tagsOf(false);
  const { tagsMax, tagBytesMax } = defaultAgentLimits;
  if (tags.length > tagsMax || tags.some((tag) => Buffer.byteLength(tag) > tagBytesMax))
    throw refused(
      facts,
      `it exceeds ${tagsMax} labels, or ${tagBytesMax} bytes in one`,
      "use a file of Traefik for long settings",
    );
  if (isTrue(traefikLabel(facts, "docker.allownonrunning")))
    problems.push({
      summary: "allownonrunning has no effect in the catalog",
      fix: "remove the label, and define the routers in a file of Traefik",
    });
  const needsTwin = names.own !== names.docker && sections.some(usesDefaultRule);
  return {
    tags,
    ...(needsTwin && { twin: { name: names.docker, tags: tagsOf(true) } }),
    problems: [...new Map(problems.map((each) => [each.summary, each])).values()],
  };
}

function hasDefaultRule({ protocol }: Section, { settings }: TraefikObject): boolean {
  return protocol === "http" && !settings.has("rule");
}

function usesDefaultRule(section: Section): boolean {
  return hasDefaultRouter(section) || section.routers.some((router) => hasDefaultRule(section, router));
}

function hasDefaultRouter({ protocol, routers, services }: Section): boolean {
  return protocol === "http" && routers.length === 0 && services.length < 2;
}

/** The Docker provider takes the lowest exposed port, whereas the catalog provider takes that of the instance. */
function defaultPort({ exposed }: ContainerFacts, instance: RoutedInstance, protocol: RouteProtocol) {
  const numbers = exposed.flatMap((port) => (port.protocol === transportOf(protocol) ? port.number : []));
  return instance.isPortChosen || numbers.length === 0 ? instance.port : Math.min(...numbers);
}

/** Gives every service a port, and defines the default service under the Docker provider's name too. */
function spellOutServices(
  labels: Labels,
  section: Section,
  port: number | undefined,
  { own, docker }: { readonly own: string; readonly docker: string },
  isTwin: boolean,
): void {
  const { protocol, routers, services } = section;
  const setPort = (prefix: string) => port && labels.set(`${prefix}.${portSetting}`, `${port}`);
  for (const { prefix, settings } of services)
    if (!settings.has(portSetting) && !settings.has(urlSetting)) setPort(prefix);
  if (services.length > 0) return;
  // Traefik makes no default router beside two services, and links no router by itself.
  const names = hasDefaultRouter(section) ? [isTwin ? docker : own] : [own, docker];
  for (const name of names) setPort(`traefik.${protocol}.services.${name}`);
  for (const { prefix, settings } of routers)
    if (!settings.has("service")) labels.set(`${prefix}.service`, own);
}

function rename(labels: Labels, { prefix }: TraefikObject): void {
  for (const [key, value] of [...labels]) {
    if (!key.toLowerCase().startsWith(`${prefix.toLowerCase()}.`)) continue;
    labels.delete(key);
    labels.set(`${prefix}-docker${key.slice(prefix.length)}`, value);
  }
}

function rewritten(
  facts: ContainerFacts,
  { attachment, outerPort }: RoutedInstance,
  key: string,
  value: string,
  problems: Fault[],
): string {
  // Objects that labels define now belong to another provider.
  if (referenceLabel.test(key)) return value.replace(/@(?:docker|swarm)(?=\s*(,|$))/g, "@consulcatalog");
  const [, protocol] = portLabel.exec(key) ?? [];
  if (protocol && value !== "") {
    const port = outerPort(Number(value), transportOf(protocol));
    if (port === undefined)
      problems.push({
        summary: `other hosts cannot reach its port ${shownName(value)}`,
        fix: reachFix(facts),
      });
    // The same port of the host would belong to another program.
    return `${port ?? 0}`;
  }
  if (!urlLabel.test(key)) return value;
  if (/url$/i.test(key) && isOwnLoopback(facts, value))
    throw refused(
      facts,
      "server.url is on loopback, which is another host's for Traefik",
      "replace it by server.port",
    );
  return value.replace(shortHost, (host) => {
    // Only the container's own names are certain to be names of containers.
    if (attachment?.names.includes(host.toLowerCase()))
      return `${containerServiceName(host, attachment.network)}.heddle`;
    problems.push({
      summary: `Traefik cannot look up a container by the name ${host} in ${shownName(key)}`,
      fix: "use the full name, such as NAME.NETWORK.docker.heddle",
    });
    return host;
  });
}

/** Any other URL on loopback means a program beside Traefik, with both providers. */
function isOwnLoopback({ onHostNetwork, portSettings = [] }: ContainerFacts, url: string): boolean {
  const [isLoopback, port = "80"] = loopbackUrl.exec(url) ?? [];
  return (
    isLoopback !== undefined && (onHostNetwork || portSettings.some(({ hostPorts }) => hostPorts === port))
  );
}

function transportOf(protocol: string): "tcp" | "udp" {
  return /udp/i.test(protocol) ? "udp" : "tcp";
}

function refused({ name }: ContainerFacts, why: string, fix: string): FabricError {
  return new FabricError("REGISTRAR_LABEL_INVALID", `register container ${name} for Traefik: ${why}`, {
    fix,
  });
}
