/**
 * Starts the agent: a list of parts, which run on each node. It starts disconnected: the journal and the cached
 * views are served before a server is reached, and remain in use when none is.
 */
import { systemClock } from "../../base/clock/index.ts";
import { openKernel } from "../../kernel/index.ts";
import { coreTables } from "../../overlay/index.ts";
import type { AgentOptions } from "../process/options.ts";
import { Parts } from "../process/part.ts";
import { startOrUnwind } from "../process/teardown.ts";
import { type AgentContext, type AgentPart, declaredTables } from "./agent-part.ts";
import { connectionPart } from "./connection/part.ts";
import { dataplanePart } from "./dataplane/part.ts";

export interface RunningAgent {
  readonly node: string;
  readonly connected: boolean;
  /**
   * Reason why the node has not joined a fabric yet. Undefined after the first welcome, even while no server can be
   * reached.
   */
  readonly notJoined: string | undefined;
  stop(): Promise<void>;
}

/** @throws KERNEL_PERMISSION, STORE_LOCKED, and errors of parts that cannot start */
export function startAgent(
  list: readonly AgentPart[],
  options: AgentOptions,
  startServer?: AgentContext["startServer"],
): Promise<RunningAgent> {
  return startOrUnwind(async (teardown) => {
    const { log, servers } = options;
    const kernel = openKernel();
    teardown.add("kernel", () => kernel.close());
    // A copy, so that the status does not list the runners of a server in the same process again.
    const clock = { ...systemClock };
    const tables = [...Object.values(coreTables), ...declaredTables(list)];
    const parts = await Parts.run(list, { options, kernel, tables, startServer, clock, log, teardown });
    const { client } = parts.get(connectionPart);
    const { connected, error } = client.state;
    const hasJoined = connected || parts.get(dataplanePart).worksAlone;
    return {
      node: client.node.name,
      connected,
      notJoined: hasJoined ? undefined : (error?.message ?? `no server responds at ${servers.join(", ")}`),
      stop: () => teardown.stop(log),
    };
  });
}
