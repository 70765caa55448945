/** The row `routes` of `heddle status`. Pure. Its problems do not name the reporting client, so the fabric's status joins them. */
import { type ComponentStatus, statusRow } from "../../../api/index.ts";
import type { Cidr } from "../../../base/addr/index.ts";
import type { Fault } from "../../../base/errors/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { someOf } from "../../../base/text/index.ts";
import type { RouteRecord } from "../route.ts";
import type { Way } from "./host-ways.ts";
import { gatewayLogGroup } from "./marks.ts";

export interface RouteState {
  readonly route: RouteRecord;
  /** The gateway in use, which may be this node. */
  readonly gateway: string | undefined;
  /** The gateways that do not answer, or cannot be gateways. */
  readonly failed: readonly string[];
  /** Present if this node is one of the gateways. */
  readonly way?: Way | undefined;
}

export interface RowFacts {
  readonly self: string;
  readonly routes: readonly RouteState[];
  /** The routes that overlap a pool. */
  readonly ignored: readonly (readonly [range: Cidr, pool: Cidr])[];
  readonly probeProblem: Fault | undefined;
  readonly taken: readonly Problem[];
}

export function isUnserved({ route, failed }: RouteState): boolean {
  return failed.length === route.via.length;
}

export function routesRow({ self, routes, ignored, probeProblem, taken }: RowFacts): ComponentStatus[] {
  if (routes.length + ignored.length === 0) return [];
  const problems = [
    ...ignored.map(
      ([range, pool]): Problem => ({ code: "route-unusable", facts: { kind: "overlap", range, pool } }),
    ),
    ...(probeProblem ? [unprobed(probeProblem)] : []),
    ...routes.flatMap((state) => [...exitProblems(self, state), ...gatewayProblems(state)]),
    ...taken,
  ];
  const ways = routes.map(
    ({ route, gateway }) => `${route.range} via ${gateway === self ? "this node" : gateway}`,
  );
  const details = {
    routes: routes.map(({ route: { range }, gateway, failed }) => ({ range, gateway, failed })),
  };
  return [statusRow("routes", problems, { ok: someOf(ways), details })];
}

function gatewayProblems(state: RouteState): Problem[] {
  const { route, failed } = state;
  const { range, via } = route;
  if (isUnserved(state)) return [{ code: "route-without-gateway", facts: { range, failed } }];
  if (failed.length === 0 || via.length - failed.length > 1) return [];
  return [{ code: "route-without-spare", facts: { range, failed } }];
}

function exitProblems(self: string, { route: { range, via }, way }: RouteState): Problem[] {
  if (way?.problem === undefined) return [];
  return [
    { code: "gateway-without-exit", facts: { self, range, via, cause: way.problem, isLost: way.isLost } },
  ];
}

function unprobed({ summary }: Fault): Problem {
  return { code: "route-unusable", facts: { kind: "unprobed", error: summary, group: gatewayLogGroup } };
}
