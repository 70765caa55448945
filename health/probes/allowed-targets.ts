/**
 * Limits a check to certain addresses and ports. The limit applies to each connection, after its name is resolved, so it
 * also covers redirects and names whose addresses change.
 */
import { type Cidr, cidrContains, isIp, joinHostPort, parseIp } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";

export interface AllowedTargets {
  /** Addresses in canonical form. Without `port`, every port is allowed. */
  readonly targets: readonly { readonly address: string; readonly port?: number }[];
  /** The pools of a tenant, in which every address and port is allowed. */
  readonly ranges?: readonly Cidr[];
  /** Ends the output of a refused check. */
  readonly fix: string;
}

export function allowsTarget(
  { targets, ranges = [] }: AllowedTargets,
  address: string,
  port: number,
): boolean {
  const ip = isIp(address) ? parseIp(address) : undefined;
  if (ip && ranges.some((range) => cidrContains(range, ip))) return true;
  return targets.some((each) => each.address === ip && (each.port ?? port) === port);
}

/** The error omits the addresses of a name, and whether it has any, because they may be those of another network. */
export function targetRefused({ fix, ranges }: AllowedTargets, host: string, port: number): FabricError {
  const what = ranges ? "address of the tenant" : "address or published port of the container";
  return new FabricError(
    "HEALTH_PROBE_FAILED",
    `refused to connect to ${joinHostPort(host, port)}: it is no ${what}; ${fix}`,
  );
}
