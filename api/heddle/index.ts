/**
 * The table of Heddle's own operations. A new file with operations is one line: in `onServer`, or in `onEveryProcess`
 * if each process answers for itself. The features of a server add theirs through the hook `operations` of their parts.
 * The OpenAPI document follows from both.
 */
import type { Clock } from "../../base/clock/index.ts";
import type { RouteBackends } from "../access/route-backends.ts";
import { addressesFor } from "../access/tenant-addresses.ts";
import type { SelfInfo } from "../agent/agent-backend.ts";
import type { ReadContext } from "../blocking/blocking.ts";
import { SharedAnswers } from "../blocking/shared-answers.ts";
import { addressOperations } from "./addresses.ts";
import { backupOperations } from "./backups.ts";
import { checksOperation } from "./checks.ts";
import { discoverOperation } from "./discover.ts";
import { StreamCount } from "./event-stream.ts";
import { explainOperation } from "./explain.ts";
import { fabricOperations, localOperations } from "./fabric.ts";
import type { LocalBackend } from "./fabric-backend.ts";
import { exportOperations, linkOperations } from "./federation.ts";
import { flowsOperation } from "./flows.ts";
import { kvOperations } from "./kv.ts";
import { leaveOperation } from "./leave.ts";
import type { Operation } from "./operation.ts";
import { recoveryOperations } from "./recovery.ts";
import { relayOperations } from "./relays.ts";
import { rightsOperation } from "./rights.ts";
import { serverOperations } from "./servers.ts";
import { settleOperation } from "./settle.ts";
import { traceOperation } from "./trace.ts";
import { trustOperations } from "./trust.ts";
import { waitOperation } from "./wait.ts";
import { watchOperations } from "./watch.ts";

export interface OperationParts {
  readonly context: ReadContext;
  readonly self: SelfInfo;
  readonly clock: Clock;
  readonly backends: RouteBackends;
  readonly heartbeatMs: number;
}

export const onEveryProcess: readonly ((local: LocalBackend | undefined) => readonly Operation[])[] = [
  (local) => localOperations(local),
  (local) => [leaveOperation(local?.leave)],
  (local) => [explainOperation(local)],
  (local) => [traceOperation(local)],
  (local) => [flowsOperation(local)],
  (local) => [settleOperation(local)],
];

export const onServer: readonly ((parts: OperationParts) => readonly Operation[])[] = [
  ({ context, clock, backends: { streamsMax, majority }, heartbeatMs }) =>
    watchOperations({
      ...context,
      spread: () => majority?.()?.spread(),
      clock,
      heartbeatMs,
      events: new SharedAnswers(clock),
      streams: new StreamCount(clock, streamsMax),
    }),
  ({ context }) => kvOperations(context),
  ({ context }) => [discoverOperation(context), checksOperation(context)],
  ({ backends: { fabric } }) => (fabric ? fabricOperations(fabric) : []),
  ({ context, backends: { addresses, fabric } }) =>
    addresses ? addressOperations(context, (rights) => addressesFor(rights, addresses, fabric)) : [],
  ({ backends: { recovery } }) => (recovery ? recoveryOperations(recovery) : []),
  ({ backends: { cluster, trust } }) => (cluster ? serverOperations(cluster, trust !== undefined) : []),
  ({ backends: { barrier } }) => (barrier ? [waitOperation(barrier)] : []),
  ({ backends: { links } }) => (links ? [...linkOperations(links), ...exportOperations(links)] : []),
  ({ backends: { backups, trust }, self }) => (backups ? backupOperations(backups, trust, self.node) : []),
  ({ backends: { trust } }) => relayOperations(trust),
  ({ backends: { trust }, self, clock }) => trustOperations(trust, self.datacenter, () => clock.wallMs()),
  ({ context, backends: { acl } }) => [rightsOperation(context, acl)],
];
