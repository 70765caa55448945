/** `heddle up`: server and agent in one process. They use the same protocol as over a network, on a Unix socket. */

import type { ComponentStatus } from "../api/index.ts";
import type { Cidr } from "../base/addr/index.ts";
import { type RunningAgent, runAgent } from "./agent/agent.ts";
import type { AgentOptions, ServerOptions } from "./process/options.ts";
import { startOrUnwind } from "./process/teardown.ts";
import { runServer } from "./server/server.ts";

export type UpOptions = Omit<AgentOptions, "servers"> &
  Pick<
    ServerOptions,
    "store" | "grpc" | "mesosDomain" | "acl" | "aclInitialToken" | "defaultPool" | "serviceRanges"
  > & {
    /** Describes an option that has no effect, for `heddle status`. */
    readonly ignored?: string;
  };

export interface RunningUp extends RunningAgent {
  /** Pools of the default network. */
  readonly containerPools: readonly Cidr[];
}

/** @throws errors of `startServer` and `startAgent` */
export function startUp(options: UpOptions): Promise<RunningUp> {
  return startOrUnwind(async (teardown) => {
    const server = await runServer(options, teardown);
    const ignored: readonly ComponentStatus[] =
      options.ignored === undefined
        ? []
        : [{ name: "configuration", state: "degraded", summary: options.ignored }];
    const local = { ...server, status: async () => [...ignored, ...(await server.status())] };
    const agent = await runAgent({ ...options, servers: [server.localAddress] }, teardown, local);
    return { ...agent, containerPools: server.containerPools };
  });
}
