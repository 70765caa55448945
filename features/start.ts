/**
 * Entry points that start each process. The modules of a process are loaded only when it starts: a server does not need
 * the kernel, DNS and Docker modules, and a command needs none of them.
 */
import type { RunningAgent } from "../daemon/agent/agent.ts";
import type { AgentOptions, ServerOptions } from "../daemon/process/index.ts";
import type { RunningServer } from "../daemon/server/server.ts";
import type { RunningUp, UpOptions } from "../daemon/up.ts";

/** @throws errors of `startServer` and `startAgent` */
export async function startUp(options: UpOptions): Promise<RunningUp> {
  const [{ startUp: start }, { restartUntilStarted: startAgain }, { serverParts }, { agentParts }] =
    await Promise.all([
      import("../daemon/up.ts"),
      import("../daemon/server/restart-until-started.ts"),
      import("./server-parts.ts"),
      import("./agent-parts.ts"),
    ]);
  return startAgain((onRolledBack) => start(serverParts, agentParts, options, onRolledBack), options.log);
}

/** @throws DAEMON_INSECURE, and errors of components that cannot start */
export async function startServer(options: ServerOptions): Promise<RunningServer> {
  const [{ startServer: start }, { restartUntilStarted: startAgain }, { serverParts }] = await Promise.all([
    import("../daemon/server/server.ts"),
    import("../daemon/server/restart-until-started.ts"),
    import("./server-parts.ts"),
  ]);
  return startAgain((onRolledBack) => start(serverParts, options, onRolledBack), options.log);
}

/** @throws KERNEL_PERMISSION, STORE_LOCKED, and errors of components that cannot start */
export async function startAgent(options: AgentOptions): Promise<RunningAgent> {
  const [{ startAgent: start }, { agentParts }] = await Promise.all([
    import("../daemon/agent/agent.ts"),
    import("./agent-parts.ts"),
  ]);
  return start(agentParts, options);
}
