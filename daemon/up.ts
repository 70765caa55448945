/**
 * `heddle up`: server and agent in one process. They use the same protocol as over a network, on a Unix socket.
 *
 * The server starts first, so that a refused start leaves nothing of an agent behind. After a restart with kept sockets,
 * queries are waiting: the agent then opens its parts up to DNS first, and answers from its cache meanwhile.
 */

import { join } from "node:path";
import type { Cidr } from "../base/addr/index.ts";
import { systemClock } from "../base/clock/index.ts";
import { detach } from "../base/defects/index.ts";
import { type Fault, isFabricError } from "../base/errors/index.ts";
import { socketKeeper } from "../base/files/index.ts";
import { type RunningAgent, startAgent } from "./agent/agent.ts";
import type { AgentPart } from "./agent/agent-part.ts";
import { type AgentOptions, controlSocket, type ServerOptions } from "./process/options.ts";
import { startOrUnwind } from "./process/teardown.ts";
import type { LocalServer } from "./server/local-server.ts";
import type { RunningServer } from "./server/server.ts";
import type { ServerEvents, ServerPart } from "./server/server-part.ts";
import { spareAccessPart } from "./spare-access.ts";
import { StandInAgent } from "./stand-in-agent.ts";

export type UpOptions = Omit<AgentOptions, "servers"> &
  Pick<
    ServerOptions,
    | "store"
    | "join"
    | "grpc"
    | "mesosDomain"
    | "acl"
    | "sharedSettings"
    | "aclInitialToken"
    | "defaultPool"
    | "podNetwork"
    | "serviceRanges"
    | "publicRanges"
    | "clusters"
  >;

export interface RunningUp extends RunningAgent, Pick<RunningServer, "moveStore"> {
  /** Pools of the default network. */
  readonly containerPools: readonly Cidr[];
}

/** Loading the server's code blocks the thread, so the queries that have waited are answered first. */
const answerQueueMs = 20;

/**
 * Resolves when both run, or when the agent runs while the server waits for a replicated store. `onRolledBack` is that of
 * `startServer`; only a store that has moved can cause it. @throws errors of `startServer` and `startAgent`
 */
export async function startUp(
  loadServerParts: () => Promise<readonly ServerPart[]>,
  agentParts: readonly AgentPart[],
  options: UpOptions,
  onRolledBack?: ServerEvents["onRolledBack"],
): Promise<RunningUp> {
  const servers = [`unix:${join(options.runDir, controlSocket)}`];
  const standIn = new StandInAgent(agentParts, { ...options, servers });
  const onStoreMissing = (why: () => Fault, isShutOut = false) =>
    isShutOut ? standIn.moveElsewhere(why) : standIn.begin(why);
  const events = { onRolledBack, onStoreMissing };
  // The server's rows include the configuration and the faults of the process.
  const { configuration: _, faults: __, ...ofAgent } = { ...options, servers };
  let both: RunningUp | undefined;
  const startBoth = (isDnsFirst = false) =>
    startOrUnwind(async (teardown) => {
      const run = async () => {
        if (isDnsFirst) await systemClock.sleep(answerQueueMs);
        const { runServer } = await import("./server/server.ts");
        return runServer(await loadServerParts(), options, teardown, events);
      };
      let starting: Promise<LocalServer> | undefined;
      const startServer = () => (starting ??= run());
      const parts = options.grpc ? [...agentParts, spareAccessPart(startServer)] : agentParts;
      let agent = isDnsFirst
        ? await standIn.unlessNeeded((needed) =>
            startAgent(parts, ofAgent, () => Promise.race([startServer(), needed])),
          )
        : undefined;
      const { containerPools, moveStore } = await startServer();
      await standIn.makeWay();
      agent ??= await startAgent(parts, ofAgent, startServer);
      teardown.add("agent", agent.stop);
      both = { ...agent, containerPools, moveStore, stop: () => teardown.stop(options.log) };
      return both;
    });
  const first = startBoth(socketKeeper()?.hasInherited);
  const agent = await Promise.race([
    first.catch((error: unknown) => {
      // Only the operator can repair a member, and the containers need their agent meanwhile. A refused join ends the process.
      if (isFabricError(error, "ETCD_MEMBER_STATE") && !options.join) standIn.beginElsewhere(() => error);
      return standIn.instead(error);
    }),
    standIn.started,
  ]);
  if (both) return both;
  const later = standIn.untilStarted(first, startBoth);
  return {
    ...agent,
    containerPools: [],
    moveStore: async (target) => (await later)?.moveStore(target),
    async stop() {
      await standIn.close();
      // An attempt that still waits for the store would delay the stop, and ends by itself.
      if (both) await both.stop();
      else
        detach(
          "stop a late start",
          later.then((late) => late?.stop()),
        );
    },
  };
}
