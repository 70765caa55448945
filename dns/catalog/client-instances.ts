/**
 * The instances of a service as one client sees them, when networks divide the service. Pure.
 *
 * A container gets the instances that one of its networks reaches, each at its address there. Any other client counts as
 * a node, which reaches all. The metadata of an instance applies only to the instances that are not apart from it.
 *
 * A service that networks do not divide is the same for all clients, so its answers stay in the cache. That includes a
 * service in a single network: other networks get its addresses, and the packet filter refuses their connections.
 */
import type { Tenancy, TenantRecord } from "../../base/tenancy/index.ts";
import type { InstanceNetworks, NetworkReach } from "../../registry/index.ts";
import type { AnswerSettings, MaybePromise, ServiceInstance } from "./catalog-reader.ts";
import { answerSettings } from "./service-settings.ts";

/** The networks of the fabric, as they change. */
export interface FabricNetworks {
  reach(): NetworkReach;
  /** Returns the same object until something changes. Absent: there are no tenants. */
  tenancy?(): Tenancy;
  /**
   * Returns true if the tenant has an instance of this service, or had one within the holding time. The catalog announces
   * a change as `held`. @param name in lower case, with the prefix
   */
  isHeld?(tenant: TenantRecord, name: string): MaybePromise<boolean>;
  /** Called when a tenant's client gets an instance of its own service. @param name as for `isHeld` */
  noteUsed?(tenant: TenantRecord, name: string): MaybePromise<void>;
  /** Calls the listener after each change. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void;
}

/** Returns undefined if all clients see the same. @param from the client's networks; none for a node */
export function clientInstances(
  reach: NetworkReach,
  all: readonly ServiceInstance[],
  from: () => readonly string[],
): readonly ServiceInstance[] | undefined {
  if (!reach.hasBorders || !reach.divides(all.flatMap((each) => networksOf(reach, each)))) return undefined;
  const own = from();
  const placed = own.length === 0 ? all : all.map((instance) => placedFor(reach, own, instance));
  const reached = placed.filter(({ isInOtherNetwork }) => !isInOtherNetwork);
  const byNetwork = new Map<string | undefined, AnswerSettings>();
  // Networks with equal settings share the object, so that their instances are chosen together.
  const byText = new Map<string, AnswerSettings>();
  for (const instance of placed) {
    const [network] = networksOf(reach, instance);
    if (byNetwork.has(network)) continue;
    const settings = answerSettings(decidersOf(reach, reached, instance));
    const text = JSON.stringify(settings);
    if (!byText.has(text)) byText.set(text, settings);
    byNetwork.set(network, byText.get(text) ?? settings);
  }
  return placed.map((instance) => ({ ...instance, settings: byNetwork.get(networksOf(reach, instance)[0]) }));
}

/** Returns the instances whose metadata applies to this one. */
export function decidersOf(
  reach: NetworkReach,
  all: readonly ServiceInstance[],
  instance: ServiceInstance,
): readonly ServiceInstance[] {
  const [network] = networksOf(reach, instance);
  return all.filter((other) => networksOf(reach, other).some((each) => !reach.areApart(each, network)));
}

export function networksOf(reach: NetworkReach, instance: ServiceInstance): InstanceNetworks {
  return [mainAddress(instance), ...(instance.furtherAddresses ?? [])].map((each) => reach.networkOf(each));
}

function mainAddress({ address, lanAddresses }: ServiceInstance): string | undefined {
  return lanAddresses?.[0] ?? address;
}

function placedFor(reach: NetworkReach, from: readonly string[], instance: ServiceInstance): ServiceInstance {
  const network = reach.networkOf(mainAddress(instance));
  if (from.some((each) => reach.reaches(each, network))) return instance;
  const lanAddresses = reach.furtherFor(from, instance.furtherAddresses);
  const [address] = lanAddresses;
  return address ? { ...instance, address, lanAddresses } : { ...instance, isInOtherNetwork: true };
}
