/**
 * Entry points that start each process. The modules of a process are loaded only when it starts: a server does not need
 * the kernel, DNS and Docker modules, and a command needs none of them.
 */
import type { RunningAgent } from "./agent/agent.ts";
import type { AgentOptions, ServerOptions } from "./process/options.ts";
import type { RunningServer } from "./server/server.ts";
import type { RunningUp, UpOptions } from "./up.ts";

/** @throws errors of `startServer` and `startAgent` */
export async function startUp(options: UpOptions): Promise<RunningUp> {
  return (await import("./up.ts")).startUp(options);
}

/** @throws DAEMON_INSECURE, and errors of components that cannot start */
export async function startServer(options: ServerOptions): Promise<RunningServer> {
  const [{ startServer: start }, { restartUntilStarted: startAgain }] = await Promise.all([
    import("./server/server.ts"),
    import("./server/restart-until-started.ts"),
  ]);
  return startAgain((onRolledBack) => start(options, onRolledBack), options.log);
}

/** @throws KERNEL_PERMISSION, STORE_LOCKED, and errors of components that cannot start */
export async function startAgent(options: AgentOptions): Promise<RunningAgent> {
  return (await import("./agent/agent.ts")).startAgent(options);
}
