/**
 * The route table of Consul's API. A new file with routes is one line: in `onServer`, or in `onAgent` if the agent of
 * each node answers. `forwarded.ts` says which requests an agent sends to its server.
 */
import type { Clock } from "../../../base/clock/index.ts";
import type { RouteBackends } from "../../access/route-backends.ts";
import type { SelfInfo } from "../../agent/agent-backend.ts";
import type { AgentWaitContext } from "../../agent/agent-wait.ts";
import type { ReadContext } from "../../blocking/blocking.ts";
import type { Route } from "../../http/route.ts";
import { aclRoutes } from "./acl/index.ts";
import { agentRoutes } from "./agent.ts";
import { agentHealthRoutes } from "./agent-health.ts";
import { autopilotRoute } from "./autopilot.ts";
import { catalogRoutes } from "./catalog.ts";
import { catalogWriteRoutes } from "./catalog-write.ts";
import { connectCaRoutes } from "./connect-ca.ts";
import { coordinateRoutes } from "./coordinate.ts";
import { eventRoutes } from "./event.ts";
import { healthRoutes } from "./health.ts";
import { kvRoutes } from "./kv.ts";
import { maintenanceRoutes } from "./maintenance.ts";
import { mesosRoutes } from "./mesos.ts";
import { operatorRoutes } from "./operator.ts";
import { queryRoutes } from "./query.ts";
import { reloadRoute } from "./reload.ts";
import { sessionRoutes } from "./session.ts";
import { snapshotRoute } from "./snapshot.ts";
import { statusRoutes } from "./status.ts";
import { txnRoute } from "./txn.ts";

export interface ServerParts {
  readonly context: ReadContext;
  readonly self: SelfInfo;
  readonly clock: Clock;
  readonly backends: RouteBackends;
}

export interface AgentParts {
  readonly context: AgentWaitContext;
  readonly self: SelfInfo;
}

export const onServer: readonly ((parts: ServerParts) => readonly Route[])[] = [
  ({ context, backends }) => catalogRoutes(context, backends.linkedNames),
  ({ context }) => catalogWriteRoutes(context),
  ({ context }) => healthRoutes(context),
  ({ context, backends }) => kvRoutes(context, backends.kvValueBytesMax),
  ({ context, backends }) => [txnRoute(context, backends.txnBytesMax)],
  ({ context, backends }) => queryRoutes(context, backends),
  ({ context }) => coordinateRoutes(context),
  ({ context, clock }) => eventRoutes(context, clock),
  ({ context, self, backends }) => statusRoutes(context, self, backends.cluster),
  ({ context, self }) => sessionRoutes(context, self),
  ({ context, self, backends }) => operatorRoutes(context, self, backends),
  ({ self, backends: { autopilot } }) => (autopilot ? [autopilotRoute(autopilot, self)] : []),
  ({ context, backends: { unfiltered, setRecords }, clock }) => [
    snapshotRoute({
      ...context,
      unfiltered,
      ...(setRecords && { setRecords }),
      wallMs: () => clock.wallMs(),
    }),
  ],
  ({ context, backends: { acl, isFromNode }, clock }) =>
    acl ? aclRoutes({ ...context, acl, isFromNode, clock }) : [],
  ({ context, clock, backends: { authorities } }) =>
    authorities ? connectCaRoutes(context, authorities, clock) : [],
  ({ backends: { mesos }, self }) => (mesos ? mesosRoutes(mesos, self) : []),
];

export const onAgent: readonly ((parts: AgentParts) => readonly Route[])[] = [
  ({ context, self }) => agentRoutes(context, self),
  ({ context, self }) => agentHealthRoutes(context.agentOf, self),
  ({ context }) => maintenanceRoutes(context.agentOf),
  ({ context, self }) => [reloadRoute(context.agentOf, self)],
];
