/** Tells `heddle trace` and `heddle flows` which route a connection of this node takes. Pure. */
import { type Cidr, cidrContains, type Ip } from "../../../base/addr/index.ts";
import type { RouteRecord } from "../route.ts";
import { isUnserved, type RouteState } from "./routes-row.ts";
import { type Routing, usesTunnel } from "./routing.ts";

export type RouteOf = { readonly range: Cidr } & (
  | { readonly kind: "not admitted"; readonly gateway?: undefined }
  | {
      /** `exit`: this node is the gateway. */
      readonly kind: "tunnel" | "exit";
      readonly gateway: string | undefined;
      readonly isUnserved: boolean;
    }
);

export interface RouteFacts {
  readonly records: readonly RouteRecord[];
  readonly routing: Routing | undefined;
  readonly states: readonly RouteState[];
}

/** `source` is undefined for the host itself. Returns undefined for a destination that no route concerns. */
export function routeOf(source: Ip | undefined, destination: Ip, facts: RouteFacts): RouteOf | undefined {
  const record = facts.records.find(({ range }) => cidrContains(range, destination));
  if (!record) return undefined;
  const { range } = record;
  const route = facts.routing?.routes.find((each) => each.range === range);
  const state = facts.states.find((each) => each.route.range === range);
  const isAdmitted = source
    ? route?.pools.some((pool) => cidrContains(pool, source))
    : route?.captured.some((part) => cidrContains(part, destination));
  if (!route || !state || !isAdmitted)
    return source || !record.nodes ? { range, kind: "not admitted" } : undefined;
  const kind = usesTunnel(route) ? "tunnel" : "exit";
  return { range, kind, gateway: state.gateway, isUnserved: isUnserved(state) };
}
