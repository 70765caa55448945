/** The problems of routes that only a server knows. Pure. The nodes report the gateways that do not answer them. */
import { type ComponentStatus, problemRows } from "../../../api/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import type { ShownRoute } from "./shown-route.ts";

interface FabricFacts {
  /** The names of all networks. */
  readonly networks: readonly string[];
  /** False during a recovery, in which no node can join although its routes work. */
  readonly hasLiveNodes: boolean;
  servicesIn(range: string): readonly string[];
}

export function routeRows(routes: readonly ShownRoute[], fabric: FabricFacts): ComponentStatus[] {
  const observed = fabric.hasLiveNodes ? routes : [];
  return [
    ...problemRows("route records", [
      ...observed.flatMap(gatewayProblems),
      ...routes.flatMap((route) => networkProblems(route, fabric)),
    ]),
    ...problemRows(
      "routed services",
      observed.flatMap((route) => serviceProblems(route, fabric)),
    ),
  ];
}

/** A route without clients has no node that could report it. */
function gatewayProblems({ range, via, gateways, unserved }: ShownRoute): Problem[] {
  const isLost = gateways.every(({ state }) => state === "failed" || state === "unobserved");
  if (!isLost || unserved.length > 0) return [];
  return [{ code: "route-gateways-down", subject: range, facts: { range, via } }];
}

function networkProblems({ range, networks, removedNetworks }: ShownRoute, fabric: FabricFacts): Problem[] {
  const replaced = removedNetworks.filter((name) => fabric.networks.includes(name));
  if (replaced.length === 0) return [];
  return [{ code: "route-network-replaced", subject: range, facts: { range, networks, replaced } }];
}

function serviceProblems({ range, gateways, unserved }: ShownRoute, fabric: FabricFacts): Problem[] {
  const isUnserved = unserved.length > 0 || gateways.every(({ state }) => state === "failed");
  const names = isUnserved ? fabric.servicesIn(range) : [];
  return names.length > 0 ? [{ code: "routed-service-unreachable", facts: { range, names } }] : [];
}
