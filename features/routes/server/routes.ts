/** `/v1/heddle/routes`: the outside ranges that containers reach through gateway nodes. */
import * as z from "zod";
import { empty, json, models, type Operation, operation } from "../../../api/index.ts";
import { routeLimits } from "../limits.ts";
import type { RouteDirectory } from "./directory.ts";
import { shownRouteShape as route } from "./shown-route.ts";

const names = z.array(z.string().max(253)).max(routeLimits.admissionsMax);

/** Checks the format only; `defineRoute` and `checkRoute` validate the content. */
export const routeSpec = z
  .strictObject({
    range: z.string().max(64).describe("A range such as 10.0.5.0/24, or one address."),
    via: names.describe("The gateway nodes, in the order in which they are tried."),
    networks: names.exactOptional().describe("The networks whose containers reach the range."),
    nodes: z.boolean().exactOptional().describe("The hosts of the operator's nodes reach it too."),
  })
  .register(models, { id: "RouteSpec" });

const path = "/v1/heddle/routes";
const argument = { description: "Range of the route." };

export function routeOperations(routes: RouteDirectory): readonly Operation[] {
  return [
    operation({
      id: "listRoutes",
      needs: "operator:read",
      method: "GET",
      path,
      summary: "All routes to outside ranges, with the state of their gateways.",
      answers: { 200: { description: "Routes by range.", schema: z.array(route) } },
      handle: async (call) => json(call, await routes.list()),
    }),
    operation({
      id: "addRoute",
      needs: "operator:write",
      method: "POST",
      path,
      summary: "Adds a route to an outside range.",
      body: routeSpec,
      answers: { 201: { description: "The route.", schema: route } },
      handle: async (call, { body }) => json(call, await routes.add(body), {}, 201),
    }),
    operation({
      id: "getRoute",
      needs: "operator:read",
      method: "GET",
      path: `${path}/{range}`,
      summary: "One route, with the state of its gateways.",
      argument,
      answers: { 200: { description: "The route.", schema: route } },
      handle: async (call) => json(call, await routes.get(call.rest)),
    }),
    operation({
      id: "updateRoute",
      needs: "operator:write",
      method: "PUT",
      path: `${path}/{range}`,
      summary: "Replaces the given fields of a route.",
      argument,
      body: routeSpec.omit({ range: true }).extend({ via: routeSpec.shape.via.exactOptional() }),
      answers: { 200: { description: "The route.", schema: route } },
      handle: async (call, { body }) => json(call, await routes.update(call.rest, body)),
    }),
    operation({
      id: "removeRoute",
      needs: "operator:write",
      method: "DELETE",
      path: `${path}/{range}`,
      summary: "Removes a route, which ends its connections.",
      argument,
      answers: { 204: { description: "Done." } },
      handle: async ({ rest }) => {
        await routes.remove(rest);
        return empty(204);
      },
    }),
  ];
}
