/** Networks of a declaration that have no `pools`. The record of the set stores the drawn pools like written ones. */
import { type Cidr, cidrFamily } from "../../../base/addr/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { tenantLabel } from "../../../base/tenancy/index.ts";
import { defineNetwork, familiesToDraw, type NetworkRecord } from "../../../ipam/index.ts";
import type { DeclarationHost } from "./kind.ts";
import type { SetMember } from "./member.ts";
import type { Entry } from "./schema.ts";

/** `ipv6` stays only until the pools are filled in. */
type Pooled = Pick<NetworkRecord, "name" | "docker" | "swarm"> & {
  pools: NetworkRecord["pools"];
  ipv6?: boolean;
};

/** Lets `defineNetwork` check the other fields. */
const standIn = [{ cidr: "10.0.0.0/16" }];

/** Returns the record of an entry, with an empty list if it has no pools. @throws IPAM_NETWORK_INVALID */
export function declaredNetwork({ tenant, pools, ipv6, ...entry }: Entry<"networks">): NetworkRecord {
  if (tenant !== undefined && (entry.labels?.[tenantLabel] ?? tenant) !== tenant)
    throw new FabricError(
      "IPAM_NETWORK_INVALID",
      `declare network ${JSON.stringify(entry.name)}: its label ${tenantLabel} names another tenant; remove the label`,
    );
  if (pools && ipv6 !== undefined)
    throw new FabricError(
      "IPAM_NETWORK_INVALID",
      `declare network ${JSON.stringify(entry.name)}: its pools decide whether it has IPv6; remove the field ipv6`,
    );
  const labelled =
    tenant === undefined ? entry : { ...entry, labels: { ...entry.labels, [tenantLabel]: tenant } };
  const record = defineNetwork({ ...labelled, pools: pools ?? standIn }, 0);
  return pools ? record : { ...record, pools: [], ...(ipv6 !== undefined && { ipv6 }) };
}

/**
 * Gives each network without pools those that it has in the fabric, else those in the stored set, else free ones. Returns
 * the members for which it has drawn. @throws IPAM_NETWORK_INVALID, IPAM_POOL_EXHAUSTED, CONTROL_LIMIT
 */
export async function fillPools(
  fabric: Pick<DeclarationHost["fabric"], "networks" | "drawPools">,
  members: readonly SetMember[],
  stored: readonly SetMember[],
): Promise<ReadonlySet<SetMember>> {
  const networksIn = (some: readonly SetMember[]) => some.filter(({ section }) => section === "networks");
  const specOf = ({ spec }: SetMember) => spec as Pooled;
  const lacking = networksIn(members).filter((member) => specOf(member).pools.length === 0);
  const drawn = new Set<SetMember>();
  if (lacking.length === 0) return drawn;
  const known = [...(await fabric.networks()), ...networksIn(stored).map(specOf)];
  for (const spec of lacking.map(specOf))
    spec.pools = structuredClone(known.find(({ name }) => name === spec.name)?.pools ?? []);
  for (const member of lacking) {
    const spec = specOf(member);
    const families = familiesToDraw(spec);
    if (spec.ipv6 === false && spec.pools.some(({ cidr }) => cidrFamily(cidr) === 6))
      throw new FabricError(
        "IPAM_NETWORK_INVALID",
        `declare network ${JSON.stringify(spec.name)}: it has an IPv6 pool, which cannot be removed; remove the field ipv6, or declare a network with another name`,
      );
    delete spec.ipv6;
    if (families.length === 0) continue;
    const avoided = networksIn(members).flatMap((each): Cidr[] => specOf(each).pools.map(({ cidr }) => cidr));
    const pools = (await fabric.drawPools(spec.name, families, avoided)).map((cidr) => ({ cidr }));
    spec.pools = [...spec.pools, ...defineNetwork({ name: spec.name, pools }, 0).pools];
    drawn.add(member);
  }
  return drawn;
}
