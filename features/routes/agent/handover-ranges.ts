/**
 * Chooses the ranges for which Docker gives a new interface a route before its container starts, because Linux picks the source address
 * of a connection by the route of that moment. features/container-routes/ replaces these routes after the start.
 *
 * Docker fails a start on a duplicate route, and on a later interface whose subnet overlaps a route. So a range is left out if
 * the sandbox has it, if it overlaps a network of the engine, or if the engine does not list its networks in time. Docker gets the halves
 * of a range, because the container may have or add a route to the range itself.
 */
import {
  type Cidr,
  cidrFamily,
  cidrOverlaps,
  cidrPrefix,
  familyBits,
  isWithin,
  subnets,
} from "../../../base/addr/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import type { AttachedEndpoint } from "../../../overlay/index.ts";
import type { EngineClient } from "../../docker/engine/engine-client.ts";
import { routeLimits } from "../limits.ts";
import type { NodeRoute } from "./routing.ts";

export interface HandoverFacts {
  readonly routes: readonly NodeRoute[];
  readonly endpoints: readonly AttachedEndpoint[];
  readonly engine: Pick<EngineClient, "listNetworks"> | undefined;
}

export async function withHandoverRanges(
  endpoint: AttachedEndpoint,
  { routes, endpoints, engine }: HandoverFacts,
): Promise<AttachedEndpoint> {
  const { handover, addresses, netns, hostIfname } = endpoint;
  const admitting = routes.filter(({ pools }) => addresses.some((ip) => isWithin(pools, ip)));
  if (!handover || !engine || admitting.length === 0) return endpoint;
  const taken: Cidr[] = endpoints.flatMap((each) =>
    each.netns === netns && each.hostIfname !== hostIfname ? (each.handover?.ranges ?? []) : [],
  );
  const deadline = AbortSignal.timeout(routeLimits.engineWaitMs);
  try {
    for (const { driver, subnets: used = [] } of await engine.listNetworks(deadline))
      if (driver !== "heddle") taken.push(...used);
  } catch (error) {
    if (isFabricError(error) || deadline.aborted) return endpoint;
    throw error;
  }
  const ranges = admitting.flatMap(({ range }) =>
    taken.some((each) => cidrOverlaps(each, range)) ? [] : halvesOf(range),
  );
  return { ...endpoint, handover: { ...handover, ranges } };
}

function halvesOf(range: Cidr): readonly Cidr[] {
  return [...subnets(range, Math.min(cidrPrefix(range) + 1, familyBits(cidrFamily(range))))];
}
