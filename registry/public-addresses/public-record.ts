/** The stored form of public addresses: one record per address, which makes it unique, and one with the ranges. */
import * as z from "zod";
import { type Ip, type IpRange, isIp } from "../../base/addr/index.ts";
import { publicAddressPrefix } from "../keys.ts";

export interface PublicRecord {
  /** `service/<name>` for a service of the catalog. */
  readonly owner: string;
  /** The owner gets the address back unless another one has needed it since. */
  readonly releasedAtMs?: number | undefined;
  /** The identity of the tenant that has released the address. */
  readonly tenant?: string | undefined;
}

/** The last part of the ranges' key; that of every other key is an address. */
export const rangesId = "ranges";
const servicePrefix = "service/";

const ip = z.custom<Ip>((value) => typeof value === "string" && isIp(value));
export const rangesSchema: z.ZodType<readonly IpRange[]> = z.array(z.object({ first: ip, last: ip }));
export const recordSchema: z.ZodType<PublicRecord> = z.object({
  owner: z.string(),
  releasedAtMs: z.number().optional(),
  tenant: z.string().optional(),
});

export function serviceOwner(service: string): string {
  return servicePrefix + service.toLowerCase();
}

/** Returns undefined for an owner outside of the catalog. */
export function serviceOfOwner(owner: string): string | undefined {
  return owner.startsWith(servicePrefix) ? owner.slice(servicePrefix.length) : undefined;
}

/** Returns the ranges and the owner of each address in use, from parsed values by store key. */
export function readPublicRecords(items: ReadonlyMap<string, unknown>): {
  readonly ranges: readonly IpRange[];
  readonly owners: ReadonlyMap<Ip, string>;
} {
  const owners = new Map<Ip, string>();
  const stored = items.get(publicAddressPrefix + rangesId);
  if (stored === undefined) return { ranges: [], owners };
  for (const [key, value] of items) {
    if (!key.startsWith(publicAddressPrefix)) continue;
    const address = ip.safeParse(key.slice(publicAddressPrefix.length)).data;
    const record = recordSchema.safeParse(value).data;
    if (address && record && record.releasedAtMs === undefined) owners.set(address, record.owner);
  }
  return { ranges: rangesSchema.safeParse(stored).data ?? [], owners };
}
