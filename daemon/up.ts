/** `heddle up`: server and agent in one process. They use the same protocol as over a network, on a Unix socket. */

import type { Cidr } from "../base/addr/index.ts";
import { type RunningAgent, runAgent } from "./agent/agent.ts";
import type { AgentPart } from "./agent/agent-part.ts";
import type { AgentOptions, ServerOptions } from "./process/options.ts";
import { startOrUnwind } from "./process/teardown.ts";
import { type RunningServer, runServer } from "./server/server.ts";
import type { ServerPart } from "./server/server-part.ts";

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

/** `onRolledBack` is that of `startServer`; only a store that has moved can cause it. @throws errors of `startServer` and `startAgent` */
export function startUp(
  serverParts: readonly ServerPart[],
  agentParts: readonly AgentPart[],
  options: UpOptions,
  onRolledBack?: () => void,
): Promise<RunningUp> {
  return startOrUnwind(async (teardown) => {
    const server = await runServer(serverParts, options, teardown, onRolledBack);
    // The server's rows include the configuration.
    const { configuration: _, ...ofAgent } = options;
    const agent = await runAgent(
      agentParts,
      { ...ofAgent, servers: [server.localAddress] },
      teardown,
      server,
    );
    return { ...agent, containerPools: server.containerPools, moveStore: server.moveStore };
  });
}
