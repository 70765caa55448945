/**
 * The facts about a service with an address of its own, from the metadata of its instances:
 *
 *   heddle-virtual          true: the service gets an address
 *   heddle-virtual-sticky   true: a client stays with its instance
 *   heddle-virtual-ports    ports of the address: see port-map.ts
 *
 * A service with a public address (../public-addresses/service-wish.ts) has an address of its own too.
 *
 * The tasks of a Swarm's service ask in the internal records of its name, and their address forwards every port.
 *
 * During a rollout, one instance with the metadata is enough for its network. The address leads to every instance that is
 * not critical and has an IP address, as DNS answers them. The catalog knows no networks, so where instances disagree, it
 * lists the addresses of those that have the metadata, and the nodes decide.
 */
import { type Family, familyOf, type Ip, isIp, isLoopback, parseIp } from "../../base/addr/index.ts";
import { furtherAddresses, type NetworkReach } from "../catalog/network-reach.ts";
import { prefersZone } from "../catalog/preference.ts";
import { isInternal } from "../internal-records.ts";
import {
  addressOfNode,
  type CheckStatus,
  type NodeRecord,
  type ServiceRecord,
  unknownAddress,
  worstStatus,
} from "../model.ts";
import { portMap } from "./port-map.ts";

export interface BalancedInstance {
  readonly node: string;
  readonly id: string;
  /** At most one per family. */
  readonly addresses: readonly Ip[];
  /** Its addresses in other networks. */
  readonly further?: readonly Ip[];
  /** Port of the service address, and port of the instance. */
  readonly ports: readonly (readonly [number, number])[];
  /** At least 1. */
  readonly weight: number;
  /** The zone of its node, if the service prefers the client's zone. */
  readonly zone?: string;
}

/** An instance of the catalog, or one that an agent knows from its own registrations. */
interface InstanceFacts {
  readonly node: Pick<NodeRecord, "address"> & {
    readonly fabric?: { readonly underlay: readonly Ip[]; readonly zone?: string } | undefined;
  };
  readonly service: ServiceRecord;
  readonly checks: readonly { readonly status: CheckStatus }[];
}

/** Per setting that only some instances have, the addresses of those instances. */
export type AskedAt = Readonly<Partial<Record<"address" | "sticky" | "zone", readonly Ip[]>>>;

/** The main addresses of the instances that ask for a public address, unless all do. */
export type PublicAt = "all" | readonly Ip[];

export interface BalancedService {
  readonly askedAt?: AskedAt;
  readonly publicAt: PublicAt;
  readonly isSticky: boolean;
  readonly prefersZone: boolean;
  /** Families in which any instance has an address, healthy or not: the address of the service keeps them. */
  readonly families: readonly Family[];
  readonly instances: readonly BalancedInstance[];
}

/** Returns undefined for a service without an address of its own. */
export function balancedService(named: readonly InstanceFacts[]): BalancedService | undefined {
  // A client's service with the name of an internal record must not take the connections of containers.
  const internal = named.filter(({ service }) => isInternal(service));
  const all = internal.length > 0 ? internal.filter(({ service }) => asksForAddress(service)) : named;
  if (!all.some(({ service }) => asksForAddress(service))) return undefined;
  const families = new Set(all.flatMap((instance) => addressesOf(instance).map(familyOf)));
  const isZoned = all.some(({ service }) => prefersZone(service));
  const instances = all.flatMap((instance) => {
    const healthy = healthyInstance(instance);
    const zone = isZoned ? instance.node.fabric?.zone : undefined;
    return healthy ? { ...healthy, ...(zone !== undefined && { zone }) } : [];
  });
  const settings = { address: asksForAddress, sticky: isSticky, zone: prefersZone };
  const disputed = Object.entries(settings).flatMap(([setting, asks]) => {
    const asking = all.filter(({ service }) => asks(service));
    if (asking.length === 0 || asking.length === all.length) return [];
    const addresses = asking.flatMap((each) => [mainAddressOf(each), ...furtherAddresses(each.service)]);
    return [[setting, [...new Set(addresses)]] as const];
  });
  const advertising = all.filter(({ service }) => asksForPublicAddress(service));
  return {
    ...(disputed.length > 0 && { askedAt: Object.fromEntries(disputed) }),
    publicAt: advertising.length === all.length ? "all" : [...new Set(advertising.map(mainAddressOf))],
    prefersZone: isZoned,
    isSticky: all.some(({ service }) => isSticky(service)),
    families: [...families].toSorted(),
    instances,
  };
}

/** Returns undefined for an instance that gets no connections. */
export function healthyInstance(instance: InstanceFacts): BalancedInstance | undefined {
  const { service, checks } = instance;
  const status = worstStatus(checks);
  const addresses = addressesOf(instance);
  const ports = portsOf(service);
  if (status === "critical" || addresses.length === 0 || ports.length === 0) return undefined;
  const weight = Math.max(1, status === "warning" ? service.weights.warning : service.weights.passing);
  const further = furtherAddresses(service);
  return {
    node: service.node,
    id: service.id,
    addresses,
    ...(further.length > 0 && { further }),
    ports,
    weight,
  };
}

/** Port 0 stands for every port. A claim only reserves the address. */
function portsOf(service: ServiceRecord): BalancedInstance["ports"] {
  if (!isInternal(service)) return [...portMap(service.meta[metaKeys.ports], service)];
  return service.address !== "" && asksForAddress(service) ? [[0, 0]] : [];
}

/** Returns the test whether a public address leads to the instance with this main address. */
export function isPublished(at: PublicAt, reach: NetworkReach): (address: Ip | undefined) => boolean {
  if (at === "all") return () => true;
  const networks = new Set(at.map((ip) => reach.networkOf(ip)));
  return (address) => networks.has(reach.networkOf(address));
}

/** An instance without an IP address, such as one with a host name, counts as being outside of the networks. */
export function mainAddressOf(instance: InstanceFacts): Ip {
  return addressesOf(instance)[0] ?? parseIp(unknownAddress);
}

function isSticky(service: ServiceRecord): boolean {
  return has(service, metaKeys.sticky);
}

export function asksForAddress(service: ServiceRecord): boolean {
  return has(service, metaKeys.address) || asksForPublicAddress(service);
}

export function asksForPublicAddress(service: ServiceRecord): boolean {
  return !isInternal(service) && has(service, metaKeys.advertise);
}

export const metaKeys = {
  address: "heddle-virtual",
  sticky: "heddle-virtual-sticky",
  ports: "heddle-virtual-ports",
  advertise: "heddle-virtual-advertise",
  wished: "heddle-virtual-advertise-address",
} as const;

/** The metadata that asks for an address. */
export const addressRequest = { [metaKeys.address]: "true" } as const;

function has({ meta }: ServiceRecord, key: string): boolean {
  return meta[key]?.toLowerCase() === "true";
}

/** A tagged address replaces the one of its family. Loopback addresses mean another host on each node. */
function addressesOf({ node, service }: InstanceFacts): readonly Ip[] {
  const tagged = ["lan_ipv4", "lan_ipv6"].map((tag) => service.taggedAddresses[tag]?.address ?? "");
  const candidates =
    service.address === "" ? [addressOfNode(node), ...(node.fabric?.underlay ?? [])] : [service.address];
  const chosen = new Map<Family, Ip>();
  for (const text of [...tagged, ...candidates]) {
    if (!isIp(text) || isLoopback(parseIp(text))) continue;
    const ip = parseIp(text);
    if (!chosen.has(familyOf(ip))) chosen.set(familyOf(ip), ip);
  }
  return [...chosen.values()];
}
