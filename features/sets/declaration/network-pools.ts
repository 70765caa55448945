/** Networks of a declaration that have no `pools`. The record of the set stores the drawn pools like written ones. */
import type { Cidr } from "../../../base/addr/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { tenantLabel } from "../../../base/tenancy/index.ts";
import { defineNetwork, type NetworkRecord } from "../../../ipam/index.ts";
import type { DeclarationHost } from "./kind.ts";
import type { SetMember } from "./member.ts";
import type { Entry } from "./schema.ts";

type Pooled = { readonly name: string; pools: NetworkRecord["pools"] };

/** Lets `defineNetwork` check the other fields. */
const standIn = [{ cidr: "10.0.0.0/16" }];

/** Returns the record of an entry, with an empty list if it has no pools. @throws IPAM_NETWORK_INVALID */
export function declaredNetwork({ tenant, pools, ...entry }: Entry<"networks">): NetworkRecord {
  if (tenant !== undefined && (entry.labels?.[tenantLabel] ?? tenant) !== tenant)
    throw new FabricError(
      "IPAM_NETWORK_INVALID",
      `declare network ${JSON.stringify(entry.name)}: its label ${tenantLabel} names another tenant; remove the label`,
    );
  const labelled =
    tenant === undefined ? entry : { ...entry, labels: { ...entry.labels, [tenantLabel]: tenant } };
  const record = defineNetwork({ ...labelled, pools: pools ?? standIn }, 0);
  return pools ? record : { ...record, pools: [] };
}

/**
 * Gives each network without pools those that it has in the fabric, else those in the stored set, else free ones. Returns
 * the members for which it has drawn. @throws IPAM_POOL_EXHAUSTED, CONTROL_LIMIT
 */
export async function fillPools(
  fabric: Pick<DeclarationHost["fabric"], "networks" | "drawPools">,
  members: readonly SetMember[],
  stored: readonly SetMember[],
): Promise<ReadonlySet<SetMember>> {
  const networksIn = (some: readonly SetMember[]) => some.filter(({ section }) => section === "networks");
  const specOf = ({ spec }: SetMember) => spec as Pooled;
  const lacking = () => networksIn(members).filter((member) => specOf(member).pools.length === 0);
  if (lacking().length === 0) return new Set();
  const known = [...(await fabric.networks()), ...networksIn(stored).map(specOf)];
  for (const spec of lacking().map(specOf))
    spec.pools = structuredClone(known.find(({ name }) => name === spec.name)?.pools ?? []);
  const drawn = lacking();
  for (const spec of drawn.map(specOf)) {
    const avoided = networksIn(members).flatMap((member): Cidr[] =>
      specOf(member).pools.map(({ cidr }) => cidr),
    );
    const pools = (await fabric.drawPools(spec.name, avoided)).map((cidr) => ({ cidr }));
    spec.pools = defineNetwork({ name: spec.name, pools }, 0).pools;
  }
  return new Set(drawn);
}
