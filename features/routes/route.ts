/**
 * A route: the containers of some networks reach an outside range through a gateway node. Pure.
 *
 * All routes are one record of the store, so one transaction decides that no two of them overlap.
 */
import * as z from "zod";
import { type Cidr, cidrFamily, parseCidr } from "../../base/addr/index.ts";
import type { NetworkRecord } from "../../ipam/index.ts";
import { backendOf, hasSegment } from "../../overlay/index.ts";
import type { NodeRecord } from "../../registry/index.ts";

/** A route as the operator writes it. */
export interface RouteSpec {
  readonly range: Cidr;
  /** The gateways, in the order in which nodes try them. */
  readonly via: readonly string[];
  readonly networks: readonly string[];
  /** The hosts of the operator's nodes use it too. */
  readonly nodes: boolean;
}

export interface RouteRecord extends Omit<RouteSpec, "networks"> {
  /** A later network of the same name may have another owner, and is not admitted. */
  readonly networks: readonly Pick<NetworkRecord, "name" | "createdAtMs">[];
  /** The IDs of the nodes in `via`. A later node of the same name may be at another site, and is no gateway. */
  readonly viaIds: readonly string[];
  /** `HOST:PORT` of the servers' external store at the last change, which `nodes` must not capture. Agents do not know it otherwise. */
  readonly storeAddresses: readonly string[];
  /** Increases with each change of this route. */
  readonly changedAtMs: number;
  /** Changes only when the operator accepts the ways that the gateways now have to the range. */
  readonly waysAcceptedAtMs: number;
}

const recordShape = z.object({
  range: z.string().refine(isCidr),
  via: z.array(z.string()),
  networks: z.array(z.object({ name: z.string(), createdAtMs: z.number() })),
  nodes: z.boolean(),
  viaIds: z.array(z.string()),
  storeAddresses: z.array(z.string()),
  changedAtMs: z.number(),
  waysAcceptedAtMs: z.number(),
});

/** Skips a damaged route, so that it never stops the others. */
export function readRoutes(value: unknown): RouteRecord[] {
  return (Array.isArray(value) ? value : []).flatMap((each) => {
    const { data } = recordShape.safeParse(each);
    return data ? [{ ...data, range: parseCidr(data.range) }] : [];
  });
}

export interface KnownNetwork {
  readonly name: string;
  readonly createdAtMs?: number;
  readonly deny?: readonly Cidr[];
}

export function admittedNetworks<Network extends KnownNetwork>(
  route: RouteRecord,
  all: Iterable<Network>,
): Network[] {
  const created = new Map(route.networks.map(({ name, createdAtMs }) => [name, createdAtMs]));
  return [...all].filter(({ name, createdAtMs }) => created.has(name) && created.get(name) === createdAtMs);
}

export function specOf(route: RouteRecord, all: Iterable<KnownNetwork>): RouteSpec {
  const { range, via, nodes } = route;
  const networks = admittedNetworks(route, all).map(({ name }) => name);
  return { range, via, networks: networks.toSorted(), nodes };
}

export function poolsFor(range: Cidr, { pools }: Pick<NetworkRecord, "pools">): Cidr[] {
  return pools.map(({ cidr }) => cidr).filter((pool) => cidrFamily(pool) === cidrFamily(range));
}

/** True for the backends whose packets can take a tunnel to any node. */
export function hasTunnels(network: { readonly backend: string }): boolean {
  return backendOf(network)?.usesVxlan === true && !hasSegment(network);
}

/** Returns why the node cannot be a gateway. The text completes "node NAME …". */
export function whyNoGateway(node: NodeRecord | undefined): string | undefined {
  const fabric = node?.fabric;
  if (!fabric || fabric.isRevoked) return "is not in the fabric";
  return fabric.tenant === undefined ? undefined : "belongs to a tenant";
}

/** The same for a node that a stored route names. */
export function whyLostGateway(
  { via, viaIds }: RouteRecord,
  name: string,
  node: NodeRecord | undefined,
): string | undefined {
  const isReplaced = node?.id !== viaIds[via.indexOf(name)];
  return (
    whyNoGateway(node) ??
    (isReplaced ? "is another machine than the one that was named; name it again with --via" : undefined)
  );
}

function isCidr(text: string): boolean {
  try {
    parseCidr(text);
    return true;
  } catch {
    return false;
  }
}
