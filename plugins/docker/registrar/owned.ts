/** Finds the registrar's own registrations by the marks in their meta, for any engine that this node has had. */
import { registrarMeta, type ServiceRecord } from "../../../registry/index.ts";
import type { OwnedService } from "./step.ts";

export function isOwned({ meta }: Pick<ServiceRecord, "meta">): boolean {
  return (
    (meta[registrarMeta.source] ?? "").startsWith("docker:") && meta[registrarMeta.container] !== undefined
  );
}

export function ownedServices(services: readonly ServiceRecord[]): readonly OwnedService[] {
  return services.filter(isOwned).map(({ id, meta }) => ({
    serviceId: id,
    containerId: meta[registrarMeta.container] ?? "",
    digest: meta[registrarMeta.digest] ?? "",
  }));
}
