/** `heddle wait` and `--wait`. Both exit with 1 unless every living node has confirmed all earlier changes. */
import { setTimeout as sleep } from "node:timers/promises";
import type { BarrierResult } from "../../api/index.ts";
import { type ErrorCode, FabricError, isFabricError } from "../../base/errors/index.ts";
import { printable } from "../../base/files/index.ts";
import { count, formatDuration, someOf } from "../../base/text/index.ts";
import { connect } from "../connection.ts";
import { duration, type RemoteOptions } from "../options.ts";
import { print } from "../print.ts";

export interface WaitOptions extends RemoteOptions {
  readonly timeout?: string;
  readonly all?: boolean;
}

/** The server answers when the time is over, and its answer needs time too. */
const responseMarginMs = 10_000;
const retryMs = 250;
/** The server waits no longer in one request. */
const timeoutMaxMs = 600_000;
/** Names per line of text; the JSON has all. */
const namesMax = 20;
/** The agent is between two servers, or the server is between two members of its store. */
const temporary: readonly ErrorCode[] = ["CONTROL_UNAVAILABLE", "CONTROL_CLOSED", "STORE_UNAVAILABLE"];

export async function wait(options: WaitOptions): Promise<void> {
  const result = await request(options, timeoutOf(options));
  print(options, result, () => resultLines(result).join("\n"));
  if (!result.complete) process.exitCode = 1;
}

/** With `--json`, standard output keeps the one document of the change, and the nodes are named on standard error. */
export async function waitAfter(options: WaitOptions, change: () => Promise<void>): Promise<void> {
  const timeoutMs = timeoutOf(options);
  await change();
  const warn = (line: string) => process.stderr.write(`heddle: ${printable(line)}\n`);
  const stored = "the change is stored, but not confirmed by every node; `heddle wait` waits again";
  const result = await request(options, timeoutMs).catch((error: unknown) => {
    if (!options.json) warn(stored);
    throw error;
  });
  const lines = resultLines(result);
  if (!options.json) print(options, result, () => lines.join("\n"));
  else if (!result.complete || result.down.length > 0) for (const line of lines) warn(line);
  if (result.complete) return;
  warn(stored);
  process.exitCode = 1;
}

/** @throws CLI_USAGE */
function timeoutOf({ timeout = "30s" }: WaitOptions): number {
  const timeoutMs = duration("--timeout", timeout);
  if (timeoutMs >= 1 && timeoutMs <= timeoutMaxMs) return timeoutMs;
  throw new FabricError("CLI_USAGE", `read --timeout ${JSON.stringify(timeout)}: give 1ms to 10m`);
}

/** @throws the errors of the route */
async function request(options: WaitOptions, timeoutMs: number): Promise<BarrierResult> {
  const startMs = performance.now();
  const waitedMs = () => Math.round(performance.now() - startMs);
  for (;;) {
    const leftMs = Math.max(1, Math.round(timeoutMs - waitedMs()));
    const path = `/v1/heddle/wait?timeout=${leftMs}ms${options.all ? "&all" : ""}`;
    try {
      const client = connect({ ...options, timeoutMs: leftMs + responseMarginMs });
      return { ...(await client.json<BarrierResult>("GET", path)), waitedMs: waitedMs() };
    } catch (cause) {
      if (!isFabricError(cause) || !temporary.includes(cause.code)) throw cause;
      if (waitedMs() + retryMs >= timeoutMs) throw unanswered(cause, timeoutMs);
      await sleep(retryMs);
    }
  }
}

/** The agent's own error names only the last request, with a rest of the time that nobody has typed. */
function unanswered(cause: FabricError, timeoutMs: number): FabricError {
  if (cause.code === "STORE_UNAVAILABLE") return cause;
  const what = `no server has answered within ${formatDuration(timeoutMs)}`;
  return new FabricError(cause.code, `wait for the nodes: ${what}; \`heddle status\` says why`, { cause });
}

function resultLines(result: BarrierResult): readonly string[] {
  const { complete, waitedMs, applied, lagging, down, serversWaitFor } = result;
  const line = (nodes: readonly string[], text: string) =>
    nodes.length === 0 ? [] : [`${someOf(nodes, namesMax)}: ${text}`];
  const byReason = [...Map.groupBy(lagging, ({ waitsFor }) => waitsFor)];
  const time = formatDuration(waitedMs);
  return [
    complete
      ? `all earlier changes are in force on ${count(applied, "node")}, after ${time}`
      : `earlier changes are not confirmed after ${time}`,
    ...(serversWaitFor === undefined ? [] : [`the servers wait for ${serversWaitFor}`]),
    ...byReason.flatMap(([reason, nodes]) =>
      line(
        nodes.map(({ node }) => node),
        `lagging; waits for ${reason}`,
      ),
    ),
    ...line(down, "down, and not waited for; containers that still run there keep the previous rules"),
  ];
}
