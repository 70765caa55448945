/** Compares a machine's public address with the sources that servers have seen. Pure; nodes and servers share this rule. */
import { familyOf, type Ip, isPublicIp } from "../../../base/addr/index.ts";

/**
 * Returns the public address that the machine has now; undefined if the sources do not show it. One witness of the current
 * address outweighs all others, which may be behind a proxy. A neighbour sees a private address, and is no witness.
 * @param hostHas returns true for an address on an interface of this host
 */
export function observedAddress(
  current: Ip,
  sources: readonly Ip[],
  hostHas: (ip: Ip) => boolean,
): Ip | undefined {
  if (hostHas(current) || sources.includes(current)) return current;
  // Between private networks, the address outside of a NAT is private too.
  const isOutside = (ip: Ip) => (isPublicIp(current) ? isPublicIp(ip) : !isPublicIp(ip) && !hostHas(ip));
  const [first, ...others] = new Set(
    sources.filter((ip) => familyOf(ip) === familyOf(current) && isOutside(ip)),
  );
  return others.length === 0 ? first : undefined;
}
