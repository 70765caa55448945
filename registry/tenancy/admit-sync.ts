/**
 * Applies the rules and quotas of tenants to what an agent syncs. Pure. A refused service is left out with its checks, and
 * everything else of the node is written.
 */
import { type FabricError, isFabricError } from "../../base/errors/index.ts";
import { isInternal } from "../internal-records.ts";
import type { ServiceRecord } from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import type { NodeSync } from "../writes.ts";
import { ServiceQuotas } from "./service-quotas.ts";
import { assertPlacement } from "./tenant-services.ts";

export interface AdmittedSync {
  readonly sync: NodeSync;
  /** By ID of the service. */
  readonly refused: ReadonlyMap<string, FabricError>;
}

export function admitSync(registry: RegistryReads, node: string, sync: NodeSync): AdmittedSync {
  const { removedServices = [], removedChecks = [] } = sync;
  const sent = new Set(sync.services.map(({ id }) => id));
  const gone = sync.full ? registry.servicesOfNode(node).map(({ id }) => id) : removedServices;
  const quotas = new ServiceQuotas(
    registry,
    gone.flatMap((id) => (sent.has(id) ? [] : { node, id })),
  );
  const refused = new Map<string, FabricError>();
  const dropped = new Set<string>();
  const services = sync.services.flatMap((service): ServiceRecord | [] => {
    try {
      if (isInternal(service)) return service;
      assertPlacement(service, registry.tenancy);
      quotas.take(service);
      return service;
    } catch (error) {
      if (!isFabricError(error)) throw error;
      refused.set(service.id, error);
      // A change beyond a quota leaves the instance as it was, unless that has moved.
      const stored = error.code === "TENANT_QUOTA" && registry.serviceOfNode(node, service.id);
      if (stored && stored.address === service.address) return stored;
      dropped.add(service.id);
      return [];
    }
  });
  if (refused.size === 0) return { sync, refused };
  const checksOf = (id: string) => registry.checksOfNode(node, id).map((check) => check.id);
  return {
    refused,
    sync: {
      full: sync.full,
      services,
      checks: sync.checks.filter(({ serviceId }) => !dropped.has(serviceId)),
      removedServices: [...removedServices, ...dropped],
      removedChecks: [...removedChecks, ...[...dropped].flatMap(checksOf)],
    },
  };
}
