/** `heddle up`: server and agent in one process. They use the same protocol as over a network, on a Unix socket. */

import type { Cidr } from "../base/addr/index.ts";
import { type RunningAgent, runAgent } from "./agent/agent.ts";
import type { AgentPart } from "./agent/agent-part.ts";
import type { AgentOptions, ServerOptions } from "./process/options.ts";
import { startOrUnwind } from "./process/teardown.ts";
import { type RunningServer, runServer } from "./server/server.ts";
import type { ServerEvents, ServerPart } from "./server/server-part.ts";
import { StandInAgent } from "./stand-in-agent.ts";

export type UpOptions = Omit<AgentOptions, "servers"> &
  Pick<
    ServerOptions,
    | "store"
    | "join"
    | "grpc"
    | "mesosDomain"
    | "acl"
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

/**
 * Resolves when both run, or when the agent runs while the server waits for a replicated store. `onRolledBack` is that of
 * `startServer`; only a store that has moved can cause it. @throws errors of `startServer` and `startAgent`
 */
export async function startUp(
  serverParts: readonly ServerPart[],
  agentParts: readonly AgentPart[],
  options: UpOptions,
  onRolledBack?: ServerEvents["onRolledBack"],
): Promise<RunningUp> {
  const standIn = new StandInAgent(agentParts, options);
  let both: RunningUp | undefined;
  const startBoth = () =>
    startOrUnwind(async (teardown) => {
      const onStoreMissing = (why: () => string) => standIn.begin(why);
      const server = await runServer(serverParts, options, teardown, { onRolledBack, onStoreMissing });
      await standIn.makeWay();
      // The server's rows include the configuration.
      const { configuration: _, ...ofAgent } = options;
      const agent = await runAgent(
        agentParts,
        { ...ofAgent, servers: [server.localAddress] },
        teardown,
        server,
      );
      both = { ...agent, containerPools: server.containerPools, moveStore: server.moveStore };
      return both;
    });
  const first = startBoth();
  const agent = await Promise.race([
    first.catch((error: unknown) => standIn.instead(error)),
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
      else void later.then((late) => late?.stop());
    },
  };
}
