/**
 * The public addresses that a service of the catalog asks for, from the metadata of its instances:
 *
 *   heddle-virtual-advertise           true: one address in each family that its instances and the ranges have
 *   heddle-virtual-advertise-address   the wished addresses, separated by commas or blanks
 */
import { familyOf, type IpRange, isIp, parseIp } from "../../base/addr/index.ts";
import type { Fault } from "../../base/errors/index.ts";
import type { ServiceInstance } from "../model.ts";
import { asksForPublicAddress, balancedService, metaKeys } from "../service-addresses/balanced-service.ts";
import type { PublicWish } from "./plan-claim.ts";

/** Returns undefined for a service that asks for none, and `<cause>; <what to do>` for invalid metadata. */
export function wishOf(
  all: readonly ServiceInstance[],
  ranges: readonly IpRange[],
): PublicWish | Fault | undefined {
  // The others may belong to another network.
  const instances = all.filter(({ service }) => asksForPublicAddress(service));
  if (instances.length === 0) return undefined;
  const texts = instances.flatMap(({ service }) => service.meta[metaKeys.wished]?.split(/[\s,]+/) ?? []);
  const invalid = texts.find((text) => text !== "" && !isIp(text));
  if (invalid !== undefined)
    return {
      summary: `${metaKeys.wished} has ${JSON.stringify(invalid.slice(0, 64))}, which is no IP address`,
      fix: "correct it",
    };
  const wished = [...new Set(texts.filter((text) => text !== "").map((text) => parseIp(text)))];
  if (new Set(wished.map(familyOf)).size < wished.length)
    return {
      summary: `${metaKeys.wished} names several addresses of one family`,
      fix: "give all instances the same one",
    };
  const own = balancedService(instances)?.families ?? [];
  if (own.length === 0)
    return { summary: "no instance has an IP address", fix: "register one that is not a loopback address" };
  const offered = own.filter((family) => ranges.some(({ first }) => familyOf(first) === family));
  const families = new Set([...(offered.length > 0 ? offered : own), ...wished.map(familyOf)]);
  return { families: [...families].toSorted(), wished };
}
