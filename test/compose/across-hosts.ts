/**
 * Changes a project as docs/guides/compose.md tells its readers to. Pure. Only the networks differ: Compose creates them with
 * Heddle's drivers, so that they have the same names and options as on plain Docker.
 */
import { type ComposeCase, mapValues } from "./compose-case.ts";
import type { Network, Project, Service } from "./project.ts";
import { isProxy, traefikAcrossHosts } from "./traefik.ts";

/** The body of a request that creates a network in Heddle. */
export interface FabricNetwork {
  readonly name: string;
  readonly pools: readonly { readonly cidr: string; readonly gateway?: string }[];
  readonly policy: "internal" | "isolated";
  readonly masquerade: boolean;
  readonly separate: boolean;
}

/** Returns Heddle's network for each key of the file's `networks`. `nextNumber` numbers the pools that the file leaves open. */
export function fabricNetworks(
  { project, bridges }: ComposeCase,
  nextNumber: () => number,
): Record<string, FabricNetwork> {
  const changed = Object.entries(project.networks).filter(([key]) => !bridges.includes(key));
  return mapValues(Object.fromEntries(changed), ({ ipam, internal, enable_ipv6 }, key) => {
    const number = nextNumber();
    const given = (ipam?.config ?? []).map(({ subnet, gateway }) => ({
      cidr: subnet,
      ...(gateway && { gateway }),
    }));
    const has = (sign: string) => given.some(({ cidr }) => cidr.includes(sign));
    return {
      name: fabricName(project, key),
      pools: [
        ...(has(".") ? [] : [{ cidr: `10.${100 + number}.0.0/16` }]),
        ...given,
        ...(enable_ipv6 && !has(":") ? [{ cidr: `fd50:${number}::/64` }] : []),
      ],
      policy: internal ? "internal" : "isolated",
      masquerade: !internal,
      separate: true,
    };
  });
}

export function acrossHosts(project: Project, inFabric: Readonly<Record<string, FabricNetwork>>): Project {
  const withDriver = (network: Network, { name, pools }: FabricNetwork) => {
    const config = pools.map(
      ({ cidr }) => network.ipam?.config?.find(({ subnet }) => subnet === cidr) ?? { subnet: cidr },
    );
    const ipam = { ...network.ipam, driver: "heddle", config, options: { "heddle.network": name } };
    return {
      ...network,
      driver: "heddle",
      driver_opts: { ...network.driver_opts, "heddle.network": name },
      ipam,
    };
  };
  return {
    ...project,
    services: mapValues(project.services, (each) =>
      isProxy(each) ? traefikAcrossHosts(each) : withExternalLinks(each),
    ),
    networks: mapValues(project.networks, (network, key) =>
      inFabric[key] && !network.external ? withDriver(network, inFabric[key]) : network,
    ),
  };
}

/**
 * Replaces each network by the manual's block for a network that exists already, with Heddle's name. On plain Docker, that is a
 * network of `docker network create`.
 */
export function withExternalNetworks(given: ComposeCase): ComposeCase {
  const { project } = given;
  const networks = mapValues(project.networks, (_, key) => ({
    name: fabricName(project, key),
    external: true,
  }));
  return { ...given, project: { ...project, networks } };
}

function fabricName({ name }: Project, key: string): string {
  return key === "default" ? name : `${name}-${key}`.toLowerCase().replace(/\W|_/g, "-");
}

function withExternalLinks({ links = [], external_links = [], ...service }: Service): Service {
  return { ...service, external_links: [...new Set([...external_links, ...links])] };
}

/** Returns the indexes of the hosts that run a service. Services that share a network stack run together. */
export function hostsOf(given: ComposeCase, service: string): readonly number[] {
  const { services } = given.project;
  const [, owner] = /^service:(.*)/.exec(services[service]?.network_mode ?? "") ?? [];
  if (owner !== undefined) return hostsOf(given, owner);
  const host = given.hosts[service] ?? (Object.keys(services).indexOf(service) % 2) + 1;
  return host === "both" ? [0, 1] : [host - 1];
}
