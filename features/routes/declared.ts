/** The declarations of routes. */

import type { ErrorDeclarations } from "../../base/errors/index.ts";
import { askOperator, type ProblemDeclarations } from "../../base/problems/index.ts";
import { fabricSettings } from "../../base/tenancy/index.ts";

export const declared = {
  keys: { [fabricSettings]: ["routes"] },
  problems: {
    /** No gateway of a route answers this node. */
    "route-without-gateway": {
      forOwner: {
        summary: (names) => `no gateway to ${names} works, so containers do not reach that range`,
        fix: askOperator,
      },
    },
    /** Only one of the gateways of a route answers this node. */
    "route-without-spare": {},
    /** This node is a gateway of a route, and does not reach its range. */
    "gateway-without-exit": {},
    /** This node ignores a route that overlaps a pool or the service addresses, or cannot probe its gateways. */
    "route-unusable": {},
    /** A service is registered in the range of a route that lacks a working gateway. */
    "routed-service-unreachable": {},
    /** No gateway of a route is in the fabric and has a running agent. */
    "route-gateways-down": {},
    /** A network of a route was removed and created again, so its containers take the routes of their own nodes. */
    "route-network-replaced": {},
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
     * Fix: Correct the part that the message names. docs/reference/gateways.md lists the conditions.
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
