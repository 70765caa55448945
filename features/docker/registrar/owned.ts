/** Finds the registrar's own registrations by the marks in their meta, for any engine that this node has had. */
import { registrarMeta, type ServiceRecord } from "../../../registry/index.ts";
import type { OwnedService } from "./step.ts";

export function isOwned({ meta }: Pick<ServiceRecord, "meta">): boolean {
  return (
    (meta[registrarMeta.source] ?? "").startsWith("docker:") && meta[registrarMeta.container] !== undefined
  );
}

/** The engine's id in the marks of the registrar that follows podman beside Docker. */
export const podmanEngineId = "netavark";

export function isOfPodman({ meta }: Pick<ServiceRecord, "meta">): boolean {
  return meta[registrarMeta.source] === `docker:${podmanEngineId}`;
}

/** Removes the marks of the other engine's registrar, so that each treats those services like any other program's. */
export function seenBy(
  engine: "docker" | "podman",
  services: readonly ServiceRecord[],
): readonly ServiceRecord[] {
  const isOthers = (service: ServiceRecord) =>
    isOwned(service) && isOfPodman(service) !== (engine === "podman");
  return services.map((service) => (isOthers(service) ? { ...service, meta: {} } : service));
}

export function ownedServices(services: readonly ServiceRecord[]): readonly OwnedService[] {
  return services.filter(isOwned).map(({ id, meta }) => ({
    serviceId: id,
    containerId: meta[registrarMeta.container] ?? "",
    digest: meta[registrarMeta.digest] ?? "",
  }));
}
