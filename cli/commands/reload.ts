/** `heddle reload`: sends SIGHUP to the processes of this run directory, and fails if one refuses its configuration. */
import { setTimeout as sleep } from "node:timers/promises";
import { FabricError } from "../../base/errors/index.ts";
import { formatDuration } from "../../base/text/index.ts";
import { type RunningProcess, runningProcesses } from "../../daemon/index.ts";
import { wholeNumber } from "../options.ts";
import { print } from "../print.ts";
import { type ReloadResult, readReloadResult } from "../reload-result.ts";

interface ReloadFlags {
  readonly runDir: string;
  readonly pid?: string;
  readonly json?: boolean;
}

interface Reloaded extends Partial<Pick<ReloadResult, "refusal" | "needRestart">> {
  readonly pid: number;
  readonly role?: string;
  readonly confirmed: boolean;
}

/** Time that `heddle reload` waits for a process. */
export const reloadTimeoutMs = 30_000;
const pollMs = 20;

export async function reload(flags: ReloadFlags): Promise<void> {
  const { runDir } = flags;
  const only = flags.pid === undefined ? undefined : wholeNumber("--pid", flags.pid, 1, 2 ** 22);
  const running = runningProcesses(runDir).filter(({ pid }) => only === undefined || pid === only);
  if (running.length === 0 && only === undefined)
    throw new FabricError(
      "API_UNREACHABLE",
      `reload: no Heddle process runs in ${runDir}; start one, or set --run-dir`,
    );
  // A unit's own command line may name another run directory.
  const results =
    only !== undefined && running.length === 0
      ? [signal(only)]
      : await Promise.all(running.map((each) => reloadProcess(runDir, each)));
  const refused = results.find(({ refusal }) => refusal !== undefined);
  if (refused)
    throw new FabricError(
      "DAEMON_RELOAD_FAILED",
      `reload heddle ${refused.role}: ${refused.refusal}; the previous settings stay in use`,
    );
  print(flags, results, () => results.map(resultText).join("\n"));
}

async function reloadProcess(runDir: string, running: RunningProcess): Promise<Reloaded> {
  const before = readReloadResult(runDir, running);
  const sent = { ...running, ...signal(running.pid) };
  if (!before) return sent;
  for (let waitedMs = 0; waitedMs < reloadTimeoutMs; waitedMs += pollMs) {
    await sleep(pollMs);
    const { reloads = 0, refusal, needRestart = [] } = readReloadResult(runDir, running) ?? {};
    if (reloads > before.reloads)
      return { ...sent, confirmed: true, needRestart, ...(refusal && { refusal }) };
  }
  throw new FabricError(
    "DAEMON_RELOAD_FAILED",
    `reload heddle ${running.role}: process ${running.pid} did not answer within ${formatDuration(reloadTimeoutMs)}; check its log`,
  );
}

function signal(pid: number): Reloaded {
  process.kill(pid, "SIGHUP");
  return { pid, confirmed: false };
}

function resultText({ pid, role, confirmed, needRestart = [] }: Reloaded): string {
  if (!confirmed) return `sent SIGHUP to process ${pid}; its log has the result`;
  return `reloaded heddle ${role}${needRestart.length > 0 ? `; restart it to apply ${needRestart.join(", ")}` : ""}`;
}
