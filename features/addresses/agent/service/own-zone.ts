/** Keeps the connections to a service with `heddle-prefer: zone` within the node's zone. Pure. */
import { familyOf } from "../../../../base/addr/index.ts";
import type { ServiceTarget } from "../../../../overlay/index.ts";

export type ZonedTarget = ServiceTarget & { readonly zone?: string };

/** A target of another zone stays only for the address families and ports that no target of this zone serves. */
export function ownZoneFirst(targets: readonly ZonedTarget[], zone: string): readonly ZonedTarget[] {
  const near = targets.filter((target) => target.zone === zone && target.addresses.length > 0);
  const families = new Set(near.flatMap(({ addresses }) => addresses.map(familyOf)));
  const served = new Set(near.flatMap(({ ports }) => ports.map(([port]) => port)));
  return targets.flatMap((target) => {
    if (near.includes(target)) return target;
    const addresses = target.addresses.filter((ip) => !families.has(familyOf(ip)));
    const ports = target.ports.filter(([port]) => !served.has(port));
    if (ports.length > 0) return addresses.length > 0 ? target : { ...target, ports };
    return addresses.length > 0 ? { ...target, addresses } : [];
  });
}
