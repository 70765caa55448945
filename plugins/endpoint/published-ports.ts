/**
 * Host ports published for attached containers, in the form of the overlay's packet filter. For all runtimes, this
 * file decides what a wildcard means and which ports collide.
 *
 * If a container requests one port on several interfaces, the first interface gets it. A port of another
 * container is refused, unless that container's namespace is gone, because its runtime has not reported its end
 * yet. The successor then gets the port at once.
 */
import { familyOf, type Ip, parseIp } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import type { PublishedPort } from "../../overlay/index.ts";
import {
  type AttachRequest,
  type CompleteEndpoint,
  type Endpoint,
  type PortRequest,
  showEndpoint,
} from "./endpoint.ts";
import { countPorts, type EndpointTenants } from "./tenant-rules.ts";

const everyAddress: readonly Ip[] = [parseIp("0.0.0.0"), parseIp("::")];

/** One entry per port and suitable address. */
export function publishedPorts(endpoints: readonly Endpoint[]): readonly PublishedPort[] {
  const publishing = endpoints.flatMap((each) =>
    each.phase === "attached" && portsOf(each).length > 0 ? each : [],
  );
  /** The container that has each port. */
  const owners = new Map<PublishedPort, string>();
  const byHostPort = new Map<number, PublishedPort[]>();
  const rivalsOf = (port: PublishedPort) =>
    byHostPort.get(port.hostPort)?.filter((other) => owners.has(other) && collides(other, port)) ?? [];
  for (const endpoint of publishing.toSorted((a, b) => a.createdAtMs - b.createdAtMs)) {
    const { containerId } = endpoint.request;
    let free = portsOf(endpoint);
    if (free.some(({ hostPort }) => byHostPort.has(hostPort))) {
      free = free.filter((port) => rivalsOf(port).every((other) => owners.get(other) !== containerId));
      for (const other of free.flatMap(rivalsOf)) owners.delete(other);
    }
    for (const port of free) {
      owners.set(port, containerId);
      byHostPort.getOrInsert(port.hostPort, []).push(port);
    }
  }
  return [...owners.keys()];
}

export type PortClaimant = Pick<AttachRequest, "network" | "containerId" | "podman" | "labels">;

/** Returns the listener, or the service, whose packets a port would take; undefined if there is none. */
export type ReservedPorts = (port: PublishedPort) => string | undefined;

export interface PortUsers {
  /** Ports published for containers of other plugins. */
  readonly elsewhere: readonly PublishedPort[];
  readonly reserved: ReservedPorts | undefined;
  readonly netnsExists: (path: string) => boolean;
}

/** @throws ENDPOINT_PORT_TAKEN when a program or another container has a requested port */
export function assertPortsFree(
  request: AttachRequest,
  endpoints: readonly Endpoint[],
  { elsewhere, reserved, netnsExists }: PortUsers,
): void {
  const refuse = (port: PublishedPort, holder: string) => {
    throw new FabricError(
      "ENDPOINT_PORT_TAKEN",
      `attach ${showEndpoint(request)}: ${port.protocol} port ${port.hostPort} of the host is in use by ${holder}; choose another`,
      { details: { protocol: port.protocol, port: port.hostPort } },
    );
  };
  const requested = requestedPorts(request);
  if (requested.length === 0) return;
  // A range of ports would otherwise cost its size times the ports of the node.
  const ofDocker = Map.groupBy(elsewhere, ({ hostPort }) => hostPort);
  const numbers = new Set(requested.map(({ hostPort }) => hostPort));
  const rivals = endpoints.filter((other) =>
    claimedPorts(other).some(({ hostPort }) => numbers.has(hostPort)),
  );
  const claims = Map.groupBy(
    rivals.flatMap((other) => claimedPorts(other).map((claimed) => ({ other, claimed }))),
    ({ claimed }) => claimed.hostPort,
  );
  for (const port of requested) {
    const listener = reserved?.(port);
    if (listener) refuse(port, listener);
    if (ofDocker.get(port.hostPort)?.some((other) => collides(other, port)))
      refuse(port, "a Docker container");
    const holder = claims
      .get(port.hostPort)
      ?.find(
        ({ other, claimed }) =>
          other.request.containerId !== request.containerId &&
          collides(claimed, port) &&
          (other.phase !== "attached" || other.link === undefined || netnsExists(other.link.netns)),
      );
    if (holder) refuse(port, `container ${showEndpoint(holder.other.request)}`);
  }
}

/** The ports that a container in `network` asks for, and the others of this node. */
export interface PortClaim {
  readonly network: string;
  readonly ports: readonly PublishedPort[];
  /** Ports published for containers of other plugins. */
  readonly elsewhere: readonly PublishedPort[];
}

/** @throws TENANT_QUOTA */
export function assertPortQuota(
  action: string,
  { network, ports, elsewhere }: PortClaim,
  endpoints: readonly Endpoint[],
  tenants: EndpointTenants | undefined,
): void {
  const tenant = tenants?.ofNetwork(network);
  if (!tenants || tenant === undefined || ports.length === 0) return;
  const used = [
    ...endpoints.filter(({ request }) => tenants.ofNetwork(request.network) === tenant).flatMap(claimedPorts),
    ...elsewhere.filter(({ ip }) => tenants.ofAddress(ip) === tenant),
  ];
  const needed = countPorts([...used, ...ports]);
  if (needed > countPorts(used)) tenants.assertPorts(action, tenant, needed);
}

function claimedPorts(endpoint: Endpoint): readonly PublishedPort[] {
  if (endpoint.phase === "attached") return portsOf(endpoint);
  return endpoint.phase === "attaching" ? requestedPorts(endpoint.request) : [];
}

export function requestedPorts({ form }: AttachRequest): readonly PublishedPort[] {
  return form.kind === "interface" ? resolvePorts(form.ports ?? [], everyAddress) : [];
}

/** Each change of an endpoint asks for the ports of all others. The same objects also make later comparisons cheap. */
const resolved = new WeakMap<CompleteEndpoint, readonly PublishedPort[]>();

function portsOf(endpoint: CompleteEndpoint): readonly PublishedPort[] {
  const { form } = endpoint.request;
  if (form.kind !== "interface" || !form.ports) return [];
  const { ports } = form;
  return resolved.getOrInsertComputed(endpoint, ({ addresses }) =>
    resolvePorts(
      ports,
      addresses.map(({ ip }) => ip),
    ),
  );
}

/** Returns the ports published for each address of a container: those requested for its family. */
export function resolvePorts(requests: readonly PortRequest[], ips: readonly Ip[]): readonly PublishedPort[] {
  return ips.flatMap((ip) =>
    requests
      .filter(({ hostIp }) => hostIp === undefined || familyOf(hostIp) === familyOf(ip))
      .map(({ hostIp, ...port }) =>
        hostIp === undefined || everyAddress.includes(hostIp) ? { ...port, ip } : { ...port, hostIp, ip },
      ),
  );
}

export function collides(a: PublishedPort, b: PublishedPort): boolean {
  if (a.protocol !== b.protocol || a.hostPort !== b.hostPort || familyOf(a.ip) !== familyOf(b.ip))
    return false;
  return a.hostIp === undefined || b.hostIp === undefined || a.hostIp === b.hostIp;
}
