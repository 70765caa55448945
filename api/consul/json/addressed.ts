/** Instances with the address of their service, as responses show them. */
import { type ServiceEntry, type ServiceInstance, withVirtualTag } from "../../../registry/index.ts";
import type { ContentReads } from "../../access/guarded-reads.ts";

type AddressReads = Pick<ContentReads, "serviceAddresses" | "publicAddresses">;

export function addressedService(reads: AddressReads): (service: ServiceEntry) => ServiceEntry {
  return (service) => {
    const own = reads.serviceAddresses(service.name);
    return own.length === 0
      ? service
      : withVirtualTag(service, own, reads.publicAddresses.ofService(service.name));
  };
}

export function addressedInstance(reads: AddressReads): (instance: ServiceInstance) => ServiceInstance {
  const addressed = addressedService(reads);
  return (instance) => {
    const service = addressed(instance.service);
    return service === instance.service ? instance : { ...instance, service };
  };
}
