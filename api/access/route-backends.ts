/** The parts of a server that routes receive: neither the registry nor its writer, in type and at run time. */
import {
  type Datacenters,
  placeQuery,
  type QueryEntry,
  type RegistryReads,
  type Rights,
} from "../../registry/index.ts";
import type { ServerBackends } from "../api-options.ts";
import { linkHeaders } from "../consul/across-datacenters.ts";
import { usageOf } from "../consul/operator/usage.ts";
import type { Call } from "../http/route.ts";
import { type ContentReads, GuardedReads } from "./guarded-reads.ts";
import { isFromNode } from "./senders.ts";

interface QueryTarget {
  readonly query: QueryEntry;
  readonly failovers: number;
  /** Absent if this datacenter answers. */
  readonly remote?: { readonly reads: ContentReads; readonly headers: Readonly<Record<string, string>> };
}

export interface RouteBackends extends Omit<ServerBackends, "registry" | "writer" | "datacenters"> {
  /** Returns the whole registry to a token that could grant itself every right. @throws REGISTRY_PERMISSION_DENIED */
  unfiltered(call: Call): RegistryReads;
  /** True for root on one of the operator's hosts. */
  readonly isFromNode: (call: Call) => boolean;
  /** Counts the whole catalog for an operator. @throws REGISTRY_PERMISSION_DENIED */
  usage(call: Call): object;
  /** Returns the linked datacenters, nearest first. */
  readonly linkedNames: () => readonly string[];
  targetOf(call: Call, query: QueryEntry): QueryTarget;
}

export function routeBackends({
  registry,
  writer: _,
  datacenters,
  ...backends
}: ServerBackends): RouteBackends {
  return {
    ...backends,
    linkedNames: () => datacenters?.linked().map(({ name }) => name) ?? [],
    targetOf: (call, query) => queryTarget(registry, datacenters, query, call.rights()),
    usage(call) {
      call.rights().assertConsulOperator("read");
      return usageOf(registry);
    },
    isFromNode: ({ request }) => isFromNode(request, registry),
    unfiltered(call) {
      call.rights().assert("acl", "", "write");
      return registry;
    },
  };
}

/** Returns the target that answers a prepared query. It is the same for all tokens, and each reads it with its own rights. */
function queryTarget(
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
