/**
 * A route: the containers of some networks reach an outside range through a gateway node. Pure.
 *
 * All routes are one record of the store, so one transaction decides that no two of them overlap.
 */
import * as z from "zod";
import { type Cidr, cidrFamily, parseCidr } from "../../base/addr/index.ts";
import { offers, releaseOfNode } from "../../control/index.ts";
import type { NetworkRecord } from "../../ipam/index.ts";
import { backendOf, hasSegment } from "../../overlay/index.ts";
import type { NodeRecord } from "../../registry/index.ts";

/** A route as the operator writes it. */
export interface RouteSpec {
  readonly range: Cidr;
  /** The gateways, by preference. */
  readonly via: readonly string[];
  readonly networks: readonly string[];
  /** The hosts of the operator's nodes use it too. */
  readonly nodes: boolean;
}

export interface RouteRecord extends Omit<RouteSpec, "networks"> {
  /** A later network of the same name may have another owner, and is not admitted. */
  readonly networks: readonly Pick<NetworkRecord, "name" | "createdAtMs">[];
  /** Increases with each change of this route. */
  readonly changedAtMs: number;
}

const recordShape = z.object({
  range: z.string().refine(isCidr),
  via: z.array(z.string()),
  networks: z.array(z.object({ name: z.string(), createdAtMs: z.number() })),
  nodes: z.boolean(),
  changedAtMs: z.number(),
});

/** Skips a damaged route, so that it never stops the others. */
export function readRoutes(value: unknown): RouteRecord[] {
  return (Array.isArray(value) ? value : []).flatMap((each) => {
    const { data } = recordShape.safeParse(each);
    return data ? [{ ...data, range: parseCidr(data.range) }] : [];
  });
}

export function admittedNetworks(route: RouteRecord, all: Iterable<NetworkRecord>): NetworkRecord[] {
  const created = new Map(route.networks.map(({ name, createdAtMs }) => [name, createdAtMs]));
  return [...all].filter(({ name, createdAtMs }) => created.get(name) === createdAtMs);
}

export function specOf(route: RouteRecord, all: Iterable<NetworkRecord>): RouteSpec {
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
  if (fabric.tenant !== undefined) return "belongs to a tenant";
  return offers(releaseOfNode(fabric), "routes") ? undefined : "runs a release without routes";
}

function isCidr(text: string): boolean {
  try {
    parseCidr(text);
    return true;
  } catch {
    return false;
  }
}
