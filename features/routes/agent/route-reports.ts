/** What a node tells the servers, its tenants and the checks of its host about its routes. Pure. */
import { isDeepStrictEqual } from "node:util";
import { cidrFamily } from "../../../base/addr/index.ts";
import type { OwnedProblem } from "../../../base/problems/index.ts";
import { tenantOfNetwork } from "../../../base/tenancy/index.ts";
import type { HostUses } from "../../../host/index.ts";
import type { RoutesShare } from "../share.ts";
import { transitRanges } from "../transit-addresses.ts";
import type { Exits } from "./exits.ts";
import { isUnserved, type RouteState } from "./routes-row.ts";
import type { Involvement, Routing } from "./routing.ts";

/** An exit is reported only once the kernel has its routing. */
export function routesShare(
  states: readonly RouteState[],
  applied?: Routing,
  desired?: Routing,
): RoutesShare {
  const exits = states.flatMap(({ route: { range, changedAtMs }, way }): RoutesShare["exits"] => {
    const routeIn = (routing?: Routing) => routing?.routes.find((each) => each.range === range);
    if (!way || !isDeepStrictEqual(routeIn(applied), routeIn(desired))) return [];
    if (way.problem !== undefined) return [{ range, changedAtMs, problem: way.problem }];
    const { link, source, isDefaultRoute, parts } = way;
    const furtherSources = [...new Set(parts.flatMap((part) => part.source ?? []))].filter(
      (each) => each !== source,
    );
    const isBlocked = routeIn(applied)?.isBlocked;
    return [{ range, changedAtMs, link, source, isDefaultRoute, furtherSources, isBlocked }];
  });
  return { exits, unserved: states.filter(isUnserved).map(({ route }) => route.range) };
}

/** `used` names the networks in which this node has addresses. */
export function tenantProblemsOf(
  states: readonly RouteState[],
  involvements: readonly Involvement[],
  used: ReadonlySet<string>,
): OwnedProblem[] {
  const unserved = new Set(states.filter(isUnserved).map(({ route }) => route));
  return involvements.flatMap(({ route, networks }) =>
    networks
      .filter(({ name }) => unserved.has(route) && used.has(name))
      .map((network) => ({
        tenant: tenantOfNetwork(network),
        code: "route-without-gateway",
        entry: route.range,
      })),
  );
}

export function hostUsesOf(routing: Routing | undefined, exits: Pick<Exits, "wayTo">): Partial<HostUses> {
  const routes = routing?.routes ?? [];
  const routeExits = routes.flatMap(({ range, pools }) => {
    const way = exits.wayTo(range);
    const client = pools[0] ?? transitRanges[cidrFamily(range)];
    if (!way || way.problem !== undefined || way.link === "lo") return [];
    const links = new Set([way.link, ...way.parts.map(({ link }) => link)]);
    return [...links].map((link) => ({ range, link, client }));
  });
  const routeClients = routes.flatMap(({ range, gateway, role, pools: [client] }) =>
    gateway !== undefined && client ? { range, client, isRelayed: role === "relay" } : [],
  );
  return { ...(routeExits.length > 0 && { routeExits }), ...(routeClients.length > 0 && { routeClients }) };
}
