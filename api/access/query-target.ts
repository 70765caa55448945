/** The target that answers a prepared query. It is the same for all tokens, and each reads it with its own rights. */
import {
  type Datacenters,
  placeQuery,
  type QueryEntry,
  type RegistryReads,
  type Rights,
} from "../../registry/index.ts";
import { linkHeaders } from "../consul/across-datacenters.ts";
import { type ContentReads, GuardedReads } from "./guarded-reads.ts";

export interface QueryTarget {
  readonly query: QueryEntry;
  readonly failovers: number;
  /** Absent if this datacenter answers. */
  readonly remote?: { readonly reads: ContentReads; readonly headers: Readonly<Record<string, string>> };
}

export function queryTarget(
  registry: RegistryReads,
  datacenters: Datacenters | undefined,
  resolved: QueryEntry,
  rights: Rights,
): QueryTarget {
  const { query, failovers, link } = placeQuery(registry, resolved, datacenters);
  if (!link?.catalog) return { query, failovers };
  return {
    query,
    failovers,
    remote: { reads: new GuardedReads(link.catalog, rights), headers: linkHeaders(link) },
  };
}
