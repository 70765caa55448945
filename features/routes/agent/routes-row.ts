/** The row `routes` of `heddle status`. Pure. Its problems do not name the reporting client, so the fabric's status joins them. */
import { type ComponentStatus, statusRow } from "../../../api/index.ts";
import type { Cidr } from "../../../base/addr/index.ts";
import type { Fault } from "../../../base/errors/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { shellWord, someOf } from "../../../base/text/index.ts";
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
}

export function isUnserved({ route, failed }: RouteState): boolean {
  return failed.length === route.via.length;
}

export function routesRow({ self, routes, ignored, probeProblem }: RowFacts): ComponentStatus[] {
  if (routes.length + ignored.length === 0) return [];
  const problems = [
    ...ignored.map(
      ([range, pool]): Problem => ({
        code: "route-unusable",
        summary: `the route ${range} overlaps the pool ${pool}, and is ignored`,
        fix: `run \`heddle route rm ${shellWord(range)}\`, and add a smaller range`,
      }),
    ),
    ...(probeProblem ? [unprobed(probeProblem)] : []),
    ...routes.flatMap((state) => [...exitProblems(self, state), ...gatewayProblems(state)]),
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
  const names = failed.join(", ");
  const fix = `see in \`heddle route show ${shellWord(range)}\` why ${names} failed; repair that, or name other gateways with \`heddle route update ${shellWord(range)} --via NODE\``;
  if (isUnserved(state))
    return [{ code: "route-without-gateway", summary: `the route ${range} has no working gateway`, fix }];
  if (failed.length === 0 || via.length - failed.length > 1) return [];
  return [
    { code: "route-without-spare", summary: `the route ${range} has no spare gateway without ${names}`, fix },
  ];
}

function exitProblems(self: string, { route: { range, via }, way }: RouteState): Problem[] {
  if (way?.problem === undefined) return [];
  const update = `heddle route update ${shellWord(range)} --via ${via.map(shellWord).join(" ")}`;
  const accept = way.isLost ? `, or accept its current routes with \`${update}\`` : "";
  const summary = `gateway ${self} of the route ${range} ${way.problem}`;
  return [{ code: "gateway-without-exit", summary, fix: `restore that link or route of the host${accept}` }];
}

function unprobed({ summary }: Fault): Problem {
  return {
    code: "route-unusable",
    summary: `gateways are not probed, so routes do not fail over: ${summary}`,
    fix: `run \`modprobe nfnetlink_log\`, or stop the program that uses nflog group ${gatewayLogGroup}`,
  };
}
