/**
 * Decides whether a tracked flow contradicts the node's state. Pure. conntrack keeps the translation and the policy
 * verdict of a flow's first packet for as long as packets follow, so a stale flow never ends by itself.
 *
 * - A container's address has ended: every flow with that address is stale.
 * - A translation has changed: flows that a new packet would not create are stale. Connections that work are kept, because
 *   they cannot move.
 *
 * Every other flow is kept. Other programs, such as `portmap` and kube-proxy, also translate to containers, so an unknown
 * translation is no reason to delete a flow.
 */
import {
  type Cidr,
  cidrContains,
  familyOf,
  type Ip,
  isLoopback,
  isWithin,
} from "../../../base/addr/index.ts";
import type { Flow } from "../../../kernel/index.ts";
import { type PublishedPort, reachedPort, type ServiceAddress } from "../../../overlay/index.ts";

/** The translations that the kernel's rules apply to a new flow. */
export interface Translations {
  readonly pools: readonly Cidr[];
  readonly masqueraded: readonly Cidr[];
  /** By host port. */
  readonly published: ReadonlyMap<number, readonly PublishedPort[]>;
  readonly serviceRanges: readonly Cidr[];
  /** By service address. */
  readonly services: ReadonlyMap<Ip, ServiceAddress>;
}

/** Addresses of another node whose containers have ended. */
export interface RemoteRelease {
  readonly cidr: Cidr;
  /** New containers may have the addresses already. */
  readonly isReused: boolean;
}

/** The addresses and translations that ended since the last sweep; the current state does not show them. */
export interface Ended {
  /** Addresses of this node. */
  readonly addresses: Set<Ip>;
  readonly remote: RemoteRelease[];
  readonly ports: PublishedPort[];
  readonly serviceRanges: Cidr[];
}

export interface FlowFacts {
  readonly translations: Translations;
  readonly ended: Ended;
  readonly hostAddresses: ReadonlySet<Ip>;
  /** True for an address of the fabric that this node has leased. */
  readonly isLeased: (ip: Ip) => boolean;
}

export function nothingEnded(): Ended {
  return { addresses: new Set(), remote: [], ports: [], serviceRanges: [] };
}

export function isStale(flow: Flow, facts: FlowFacts): boolean {
  const { original, reply } = flow;
  const { translations, ended } = facts;
  if (hasAddress(flow, ended.addresses) || hasRemoteRelease(flow, facts)) return true;
  if (isConnection(flow)) return false;
  const service = serviceFor(flow, facts);
  if (service || isWithin(translations.serviceRanges, original.destination)) {
    // Without an instance, the rules keep the destination, and the node refuses the packet.
    return offers(service, flow) ? !leadsToInstance(service, flow) : isRedirected(flow);
  }
  if (isRedirected(flow) && isWithin(ended.serviceRanges, original.destination)) return true;
  const port = translations.published.get(original.destinationPort)?.find((each) => takes(each, flow, facts));
  if (port)
    return !leadsTo(port, flow) && (!isRedirected(flow) || isWithin(translations.pools, reply.source));
  if (ended.ports.some((each) => takes(each, flow, facts) && leadsTo(each, flow))) return true;
  return hidesPort(flow, facts) || lacksMasquerade(flow, facts);
}

/** True if the client, the server or the translated source has one of these addresses. */
export function hasAddress({ original, reply }: Flow, addresses: ReadonlySet<Ip>): boolean {
  return addresses.has(original.source) || addresses.has(reply.source) || addresses.has(reply.destination);
}

/** An unanswered handshake is no connection yet: its next attempt may go elsewhere. SCTP answers with ABORT, too. */
function isConnection({ protocol, isReplied, isAssured }: Flow): boolean {
  return protocol === "tcp" ? isReplied : protocol === "sctp" && isAssured;
}

function isRedirected({ original, reply }: Flow): boolean {
  return reply.source !== original.destination || reply.sourcePort !== original.destinationPort;
}

/**
 * A flow does not show its age, so one with a reused address may belong to the new container. conntrack picks up a plain
 * connection again, but a balanced one would break. So that is kept while it leads to an instance.
 */
function hasRemoteRelease(flow: Flow, { translations, ended, isLeased }: FlowFacts): boolean {
  if (ended.remote.length === 0) return false;
  const client = flow.original.source;
  const server = flow.reply.source;
  const service = translations.services.get(flow.original.destination);
  if (isLeased(server) && ended.remote.some(({ cidr }) => cidrContains(cidr, client))) return true;
  if (!service && !isLeased(client)) return false;
  const mayBeNew = isConnection(flow) && leadsToInstance(service, flow);
  return ended.remote.some(({ cidr, isReused }) => cidrContains(cidr, server) && !(isReused && mayBeNew));
}

/** An outside client that this node forwarded during a failover returns to a local instance as soon as there is one. */
function serviceFor(flow: Flow, { translations, hostAddresses }: FlowFacts): ServiceAddress | undefined {
  const { source, destination } = flow.original;
  const service = translations.services.get(destination);
  if (service?.outside?.kind !== "local") return service;
  const isInside =
    isWithin(translations.pools, source) || hostAddresses.has(source) || source === destination;
  const local = { ...service, targets: service.outside.targets };
  return !isInside && offers(local, flow) ? local : service;
}

function offers(service: ServiceAddress | undefined, { original }: Flow): boolean {
  const family = familyOf(original.destination);
  return (service?.targets ?? []).some(
    ({ addresses, ports }) =>
      reachedPort({ ports }, original.destinationPort) !== undefined &&
      addresses.some((ip) => familyOf(ip) === family),
  );
}

function leadsToInstance(service: ServiceAddress | undefined, { original, reply }: Flow): boolean {
  const ofNetworks = service?.byNetwork?.flatMap(({ targets }) => targets) ?? [];
  return [...(service?.targets ?? []), ...ofNetworks].some(
    ({ addresses, ports }) =>
      addresses.includes(reply.source) &&
      reachedPort({ ports }, original.destinationPort) === reply.sourcePort,
  );
}

/** True if the rule of the published port matches the client's packets. */
function takes(port: PublishedPort, { protocol, original }: Flow, { hostAddresses }: FlowFacts): boolean {
  const { destination, destinationPort } = original;
  if (port.protocol !== protocol || port.hostPort !== destinationPort) return false;
  if (port.hostIp !== undefined && port.hostIp !== destination) return false;
  return (
    familyOf(port.ip) === familyOf(destination) && (hostAddresses.has(destination) || isLoopback(destination))
  );
}

function leadsTo({ ip, port }: PublishedPort, { reply }: Flow): boolean {
  return reply.source === ip && reply.sourcePort === port;
}

/** A program of the host has sent from a port that is published now, so its peer's packets count as replies. */
function hidesPort(flow: Flow, facts: FlowFacts): boolean {
  const { original, reply } = flow;
  const ports = facts.translations.published.get(original.sourcePort);
  if (!ports || flow.protocol !== "udp" || reply.destination !== original.source) return false;
  return ports.some((port) => takes(port, { ...flow, original: reply }, facts));
}

/** Such a flow began while the rules were missing. If it gets replies, the outside has a route to the container. */
function lacksMasquerade(flow: Flow, { translations, hostAddresses, isLeased }: FlowFacts): boolean {
  const { original, reply, isReplied } = flow;
  if (isReplied || reply.destination !== original.source || !isLeased(original.source)) return false;
  const leaves = !isWithin(translations.pools, reply.source) && !hostAddresses.has(reply.source);
  return leaves && isWithin(translations.masqueraded, original.source);
}
