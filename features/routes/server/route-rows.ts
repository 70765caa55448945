/** The problems of routes that only a server knows. Pure. The nodes report the gateways that do not answer them. */
import { type ComponentStatus, problemRows } from "../../../api/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { shellWord, someOf } from "../../../base/text/index.ts";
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
  return [
    {
      code: "route-gateways-down",
      subject: range,
      summary: `all gateways of the route ${range} are down or gone: ${via.join(", ")}`,
      fix: `see \`heddle route show ${shellWord(range)}\`, or name others with \`heddle route update ${shellWord(range)} --via NODE\``,
    },
  ];
}

function networkProblems({ range, networks, removedNetworks }: ShownRoute, fabric: FabricFacts): Problem[] {
  const replaced = removedNetworks.filter((name) => fabric.networks.includes(name));
  if (replaced.length === 0) return [];
  const all = [...networks, ...replaced];
  return [
    {
      code: "route-network-replaced",
      subject: range,
      summary: `network ${someOf(replaced)} was created again, so the route ${range} no longer admits it`,
      fix: `to admit it, run \`heddle route update ${shellWord(range)} --network ${all.map(shellWord).join(" ")}\`; otherwise update the route without it, or remove the route`,
    },
  ];
}

function serviceProblems({ range, gateways, unserved }: ShownRoute, fabric: FabricFacts): Problem[] {
  const isUnserved = unserved.length > 0 || gateways.every(({ state }) => state === "failed");
  const names = isUnserved ? fabric.servicesIn(range) : [];
  if (names.length === 0) return [];
  return [
    {
      code: "routed-service-unreachable",
      summary: `the route ${range} lacks a working gateway, so some clients do not reach service ${someOf(names)}`,
      fix: `see \`heddle route show ${shellWord(range)}\``,
    },
  ];
}
