/**
 * The barrier of `heddle wait` for tests: after it, a test asserts the effect of its changes once instead of polling for it.
 * It sends the command's request without starting the command, and retries after the same errors (cli/commands/wait.ts).
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { BarrierResult } from "../../api/index.ts";
import { deadlineMs } from "../deadline.ts";
import type { Host } from "./host.ts";
import { apiCommand } from "./local-api.ts";

/** The server answers when the time is over, and its answer needs time too. */
const responseMarginMs = 10_000;
const retryMs = 250;
/** The agent is between two servers, or the server is between two members of its store. */
const temporaryError = /"code":\s*"(CONTROL_UNAVAILABLE|CONTROL_CLOSED|STORE_UNAVAILABLE)"/;

/** Resolves when every living node has all earlier changes in its kernel and DNS. @throws with the nodes that lag */
export async function allApplied(host: Host, waitMs = deadlineMs): Promise<BarrierResult> {
  const endMs = performance.now() + waitMs;
  const leftMs = () => Math.max(1, Math.round(endMs - performance.now()));
  for (;;) {
    const timeoutMs = leftMs() + responseMarginMs;
    const command = apiCommand(host, `wait?timeout=${leftMs()}ms`, { timeoutMs });
    const { status, stdout, stderr } = await host.runAsync(command, { timeoutMs });
    const result = status === 0 ? (JSON.parse(stdout) as BarrierResult) : undefined;
    if (result?.complete) return result;
    if (result || !temporaryError.test(stdout) || leftMs() <= retryMs)
      throw new Error(`wait for the nodes on ${host.name}: ${stdout}${stderr}`);
    await sleep(retryMs);
  }
}
