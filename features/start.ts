/**
 * Entry points that start each process. The modules of a process are loaded only when it starts: a server does not need
 * the kernel, DNS and Docker modules, and a command needs none of them.
 */
import type { RunningAgent } from "../daemon/agent/agent.ts";
import type { AgentOptions, ServerOptions } from "../daemon/process/index.ts";
import type { RunningServer } from "../daemon/server/server.ts";
import type { RunningUp, UpOptions } from "../daemon/up.ts";

const loadServerParts = async () => (await import("./server-parts.ts")).serverParts;
const loadAgentParts = async () => (await import("./agent-parts.ts")).agentParts;
export const loadParts = () => Promise.all([loadAgentParts(), loadServerParts()]);

/** @throws errors of `startServer` and `startAgent` */
export async function startUp(options: UpOptions): Promise<RunningUp> {
  const { startUp: start } = await import("../daemon/up.ts");
  const { restartUntilStarted: startAgain } = await import("../daemon/server/restart-until-started.ts");
  const { withOneAddress } = await import("../daemon/one-address.ts");
  const agentParts = await loadAgentParts();
  return withOneAddress(options, (shared) =>
    startAgain((onRolledBack) => start(loadServerParts, agentParts, shared, onRolledBack), options.log),
  );
}

/** @throws DAEMON_INSECURE, and errors of components that cannot start */
export async function startServer(options: ServerOptions): Promise<RunningServer> {
  const { startServer: start } = await import("../daemon/server/server.ts");
  const { restartUntilStarted: startAgain } = await import("../daemon/server/restart-until-started.ts");
  const serverParts = await loadServerParts();
  return startAgain((onRolledBack) => start(serverParts, options, onRolledBack), options.log);
}

/** @throws KERNEL_PERMISSION, STORE_LOCKED, and errors of components that cannot start */
export async function startAgent(options: AgentOptions): Promise<RunningAgent> {
  const { startAgent: start } = await import("../daemon/agent/agent.ts");
  return start(await loadAgentParts(), options);
}
