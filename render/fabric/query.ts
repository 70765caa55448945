/**
 * The queries that a module can make. Each local query is followed by one event stream; one for all services also
 * answers those for single ones.
 */
import { FabricError } from "../../base/errors/index.ts";
import { renderLimits } from "../limits.ts";

/** The names of the services that another datacenter exports, or the instances of one of them. */
export interface FederatedQuery {
  readonly kind: "linked";
  readonly datacenter: string;
  readonly service?: string;
}

export type Query =
  | FederatedQuery
  | { readonly kind: "services" }
  | { readonly kind: "service"; readonly name: string }
  | { readonly kind: "keys"; readonly prefix: string }
  | { readonly kind: "host"; readonly name: string }
  | { readonly kind: "nodes" }
  | { readonly kind: "datacenters" };

export function queryId(query: Query): string {
  switch (query.kind) {
    case "service":
      // The catalog ignores case.
      return `service ${query.name.toLowerCase()}`;
    case "linked":
      return `linked ${query.datacenter} ${query.service?.toLowerCase() ?? ""}`.trimEnd();
    case "keys":
      return `keys ${query.prefix}`;
    case "host":
      return `host ${query.name}`;
    case "services":
    case "nodes":
    case "datacenters":
      return query.kind;
    default:
      return query satisfies never;
  }
}

/**
 * Returns each query once, without those that another one answers. One stream replaces those of many single services, unless
 * the token reads only some services: that stream would show an unreadable service as one without instances.
 */
export function distinctQueries(
  queries: readonly Query[],
  isCatalogPartial = false,
): ReadonlyMap<string, Query> {
  const all = new Map(queries.map((query) => [queryId(query), query]));
  if (isCatalogPartial) return all;
  const single = [...all.values()].filter(({ kind }) => kind === "service");
  if (single.length > renderLimits.serviceStreamsMax) all.set("services", { kind: "services" });
  if (all.has("services")) for (const [id, { kind }] of all) if (kind === "service") all.delete(id);
  return all;
}

export function mayNotRead(what: string): FabricError {
  return new FabricError("REGISTRY_PERMISSION_DENIED", `read ${what}: the token lacks that right`, {
    fix: "set HEDDLE_TOKEN to a token that has it, such as that of `heddle acl token create --for consul-template:KEY-PREFIX`",
  });
}
