/**
 * Keeps Linux from choosing the node's IPv6 address in the fabric as the source of packets to the outside, where no reply
 * finds it. Linux prefers an address of the outgoing link only among those that are not deprecated (RFC 6724 section 5, rules
 * 3 and 5). So the node's address is deprecated while an uplink has no preferred address; getaddrinfo(3) then ranks it last too.
 *
 * It is not always deprecated, because routes without a source, such as those to local containers, would then take the
 * host's own address, which may be a temporary one.
 */
import { cidrFamily, cidrPrefix, familyOf } from "../../base/addr/index.ts";
import { type Address, type KernelOperation, scopeUniverse } from "../../kernel/index.ts";
import type { NodeDesired } from "../desired.ts";
import { vxlanDevice } from "../entry/ownership.ts";
import { type EntryTable, entryKey } from "../entry/table-entry.ts";
import type { NodeObserved } from "../observed/observed.ts";

/**
 * The operations follow those that add the addresses.
 * @param gone the devices that the plan creates again
 */
export function planOwnSource(
  { self }: Pick<NodeDesired, "self">,
  desired: EntryTable,
  { links, addresses, hostRouting }: Pick<NodeObserved, "links" | "addresses" | "hostRouting">,
  gone: ReadonlySet<string>,
): KernelOperation[] {
  const ip = self.fabric?.find((each) => familyOf(each) === 6);
  if (ip === undefined) return [];
  const entry = { link: vxlanDevice, ip, prefix: 128, scope: scopeUniverse };
  if (!desired.has(entryKey({ kind: "address", ...entry }))) return [];
  const mustYield = ipv6Uplinks({ hostRouting }).some(
    (index) => !addresses.some((each) => each.linkIndex === index && isPreferred(each)),
  );
  const device = links.find(({ name }) => name === vxlanDevice && !gone.has(name));
  const { isDeprecated = false } =
    addresses.find((each) => each.linkIndex === device?.index && each.ip === ip) ?? {};
  return isDeprecated === mustYield
    ? []
    : [{ op: "address.put", ...entry, ...(mustYield && { isDeprecated: true }) }];
}

/** Returns the indexes of the links with an IPv6 default route. */
export function ipv6Uplinks({ hostRouting }: Pick<NodeObserved, "hostRouting">): number[] {
  return hostRouting.routes.flatMap(({ to, linkIndex = [] }) =>
    cidrFamily(to) === 6 && cidrPrefix(to) === 0 ? linkIndex : [],
  );
}

function isPreferred({ ip, scope, isDeprecated, isUnstable }: Address): boolean {
  return familyOf(ip) === 6 && scope === scopeUniverse && !isDeprecated && !isUnstable;
}
