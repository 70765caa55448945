/** The declarations of routes. */

import type { ErrorDeclarations } from "../../base/errors/index.ts";
import type { Counted, Flags, Listed, Maybe, Named, ProblemDeclarations } from "../../base/problems/index.ts";
import { askOperator, byKind } from "../../base/problems/index.ts";
import { fabricSettings } from "../../base/tenancy/index.ts";
import { shellWord, someOf } from "../../base/text/index.ts";

type Gateways = Named<"range"> & Listed<"failed">;

const repair = ({ range, failed }: Gateways) =>
  `see in \`heddle route show ${shellWord(range)}\` why ${failed.join(", ")} failed; repair that, or name other gateways with \`heddle route update ${shellWord(range)} --via NODE\``;

export const declared = {
  keys: { [fabricSettings]: ["routes"] },
  problems: {
    /** No gateway of a route answers this node. */
    "route-without-gateway": {
      forOwner: {
        summary: (names) => `no gateway to ${names} works, so containers do not reach that range`,
        fix: askOperator,
      },
      words: (route: Gateways) => ({
        summary: `the route ${route.range} has no working gateway`,
        fix: repair(route),
      }),
    },
    /** Only one of the gateways of a route answers this node. */
    "route-without-spare": (route: Gateways) => ({
      summary: `the route ${route.range} has no spare gateway without ${route.failed.join(", ")}`,
      fix: repair(route),
    }),
    /** This node is a gateway of a route, and does not reach its range. */
    "gateway-without-exit": (facts: Named<"self" | "range" | "cause"> & Listed<"via"> & Flags<"isLost">) => {
      const { self, range, via, cause, isLost } = facts;
      const update = `heddle route update ${shellWord(range)} --via ${via.map(shellWord).join(" ")}`;
      const accept = isLost ? `, or accept its current routes with \`${update}\`` : "";
      return {
        summary: `gateway ${self} of the route ${range} ${cause}`,
        fix: `restore that link or route of the host${accept}`,
      };
    },
    /** This node ignores a route that overlaps a pool or the service addresses, or cannot probe its gateways. */
    "route-unusable": byKind({
      overlap: ({ range, pool }: Named<"range" | "pool">) => ({
        summary: `the route ${range} overlaps the pool ${pool}, and is ignored`,
        fix: `run \`heddle route rm ${shellWord(range)}\`, and add a smaller range`,
      }),
      unprobed: ({ error, group }: Named<"error"> & Counted<"group">) => ({
        summary: `gateways are not probed, so routes do not fail over: ${error}`,
        fix: `run \`modprobe nfnetlink_log\`, or stop the program that uses nflog group ${group}`,
      }),
    }),
    /** A rule, a route, a bridge or destination NAT of this host, or another network of a container, takes packets away from a route. */
    "route-range-taken": byKind({
      routing: ({
        range,
        address,
        link,
        lookup,
      }: Named<"range" | "address"> & Maybe<"link"> & Listed<"lookup">) => ({
        summary: `this host ${link ? `sends packets for ${address} to ${link}` : `discards packets for ${address}`}, so they miss the route ${range}`,
        fix: `find the rule or route with \`ip route get ${lookup.map(shellWord).join(" ")}\` and \`ip rule\`; remove it, or give the rule a priority above 7273`,
      }),
      bridge: ({ range, subnet }: Named<"range" | "subnet">) => ({
        summary: `a bridge of this host has the subnet ${subnet}, which takes addresses from the route ${range}`,
        fix: "give that bridge or its Docker network another subnet, or replace the route with smaller ones",
      }),
      translation: ({ range, address, target }: Named<"range" | "address" | "target">) => ({
        summary: `this host translates packets for ${address} to ${target}, so they miss the route ${range}`,
        fix: `find the rule with \`nft list ruleset\` or \`iptables-save -t nat\`, and exempt the range; then run \`conntrack -D -d ${shellWord(address)}\`, or wait until those flows end`,
      }),
      container: ({ range, address, client }: Named<"range" | "address" | "client">) => ({
        summary: `the container at ${client} has another way to ${address}, so it misses the route ${range}`,
        fix: "give its other network another subnet, or remove that route in the container; then restart the container",
      }),
    }),
    /** A service is registered in the range of a route that lacks a working gateway. */
    "routed-service-unreachable": ({ range, names }: Named<"range"> & Listed<"names">) => ({
      summary: `the route ${range} lacks a working gateway, so some clients do not reach service ${someOf(names)}`,
      fix: `see \`heddle route show ${shellWord(range)}\``,
    }),
    /** No gateway of a route is in the fabric and has a running agent. */
    "route-gateways-down": ({ range, via }: Named<"range"> & Listed<"via">) => ({
      summary: `all gateways of the route ${range} are down or gone: ${via.join(", ")}`,
      fix: `see \`heddle route show ${shellWord(range)}\`, or name others with \`heddle route update ${shellWord(range)} --via NODE\``,
    }),
    /** A network of a route was removed and created again, so its containers take the routes of their own nodes. */
    "route-network-replaced": (facts: Named<"range"> & Listed<"networks" | "replaced">) => ({
      summary: `network ${someOf(facts.replaced)} was created again, so the route ${facts.range} no longer admits it`,
      fix: `to admit it, run \`heddle route update ${shellWord(facts.range)} --network ${[...facts.networks, ...facts.replaced].map(shellWord).join(" ")}\`; otherwise update the route without it, or remove the route`,
    }),
  } satisfies ProblemDeclarations,
  /** Routes to ranges outside of the fabric. */
  errors: {
    /**
     * Another route has this range or a part of it, or another server keeps changing the routes.
     * Fix: Change that route with `heddle route update`, or remove it.
     */
    ROUTE_EXISTS: { http: 409 },
    /**
     * The range, a gateway or a network cannot be part of a route.
     * Fix: Correct the part that the message names. docs/guides/routes.md lists the conditions.
     */
    ROUTE_INVALID: { http: 400 },
    /**
     * The fabric has the maximum number of routes, or they admit too many pools.
     * Fix: Join neighbouring ranges into one route, or remove a route.
     */
    ROUTE_LIMIT: { http: 429 },
    /**
     * No route has exactly that range.
     * Fix: List the routes with `heddle route ls`.
     */
    ROUTE_NOT_FOUND: { http: 404 },
  } satisfies ErrorDeclarations,
};
