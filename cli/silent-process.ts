/**
 * A process of this host that exists but does not answer. Linux still accepts connections to its sockets, so a client sees
 * only a timeout, whose usual advice is to run `heddle status`. That command and `heddle doctor` name the process instead.
 */
import { FabricError, isFabricError } from "../base/errors/index.ts";
import type { Problem } from "../base/problems/index.ts";
import { formatDuration } from "../base/text/index.ts";
import { isSuspended, type RunningProcess } from "../daemon/index.ts";

/**
 * Sends a request, unless the process is suspended.
 * @param running undefined if the request goes to an address, which may be of another host
 * @throws DAEMON_NOT_ANSWERING, the errors of the request
 */
export async function askProcess<T>(
  running: RunningProcess | undefined,
  request: () => Promise<T>,
): Promise<T> {
  if (running) assertNotSuspended(running);
  try {
    return await request();
  } catch (cause) {
    if (!isFabricError(cause, "API_TIMEOUT")) throw cause;
    const { details } = cause;
    const silent = `does not answer within ${formatDuration(Number(details["timeoutMs"]))}`;
    if (!running) {
      const message = `read the status: the process ${silent}; run \`heddle doctor\` on its host`;
      throw new FabricError("API_TIMEOUT", message, { cause, details });
    }
    assertNotSuspended(running);
    const cure = `check its log and the load of this host; if it stays silent, run \`kill -9 ${running.pid}\` and start it again`;
    throw notAnswering(running, silent, cure);
  }
}

/** Returns undefined for any other error than that of `askProcess`. */
export function silenceOf(error: unknown): Problem | undefined {
  if (!isFabricError(error, "DAEMON_NOT_ANSWERING")) return undefined;
  const { summary, cure } = error.details;
  return { code: "process-silent", facts: { summary: String(summary), fix: String(cure) } };
}

function assertNotSuspended(running: RunningProcess): void {
  if (!isSuspended(running.pid)) return;
  const command = `kill -CONT ${running.pid}`;
  throw notAnswering(
    running,
    "does not answer, because a signal has suspended it",
    command,
    `run \`${command}\``,
  );
}

function notAnswering(
  { role, pid }: RunningProcess,
  state: string,
  cure: string,
  advice = cure,
): FabricError {
  const summary = `heddle ${role} (process ${pid}) ${state}`;
  return new FabricError("DAEMON_NOT_ANSWERING", `read the status: ${summary}; ${advice}`, {
    details: { pid, summary, cure },
  });
}
