/** Routes to ranges outside of the fabric. */
export const routeCodes = [
  /**
   * Another route has this range or a part of it, or another server keeps changing the routes.
   * Fix: Change that route with `heddle route update`, or remove it.
   */
  "ROUTE_EXISTS",
  /**
   * The range, a gateway or a network cannot be part of a route.
   * Fix: Correct the part that the message names. docs/reference/gateways.md lists the conditions.
   */
  "ROUTE_INVALID",
  /**
   * The fabric has the maximum number of routes, or they admit too many pools.
   * Fix: Join neighbouring ranges into one route, or remove a route.
   */
  "ROUTE_LIMIT",
  /**
   * No route has exactly that range.
   * Fix: List the routes with `heddle route ls`.
   */
  "ROUTE_NOT_FOUND",
] as const;
