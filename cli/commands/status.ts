/**
 * `heddle status [--ready]`: shows problems of the host, then the state of each component on this node. Exit status 1 if a
 * component failed, and with `--ready` also while the node cannot run containers.
 */
import type { ComponentStatus, ProcessStatus } from "../../api/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import { printable } from "../../base/files/index.ts";
import { descriptorShortageIn, type RunningProcess, runningProcesses } from "../../daemon/index.ts";
import { confirmedReading, hasSettled, settleTimeoutMs } from "../confirmed-reading.ts";
import { connect, isLocal } from "../connection.ts";
import { reportError } from "../exit.ts";
import { explained, type MemberFlags } from "../local-member.ts";
import { print } from "../print.ts";
import { askProcess } from "../silent-process.ts";
import { type Columns, summaryTable, summaryText, terminalColumns } from "../summary-layout.ts";

interface StatusOptions extends MemberFlags {
  readonly ready?: boolean;
}

/** Components that containers need, in the order of their dependencies. */
const needed = ["store", "server", "ipam", "wireguard", "overlay", "host", "cni", "dns"];

export async function status(options: StatusOptions): Promise<void> {
  const found = await ask(options);
  if (!found) return;
  const missing = options.ready ? notReady(found.components) : undefined;
  print(options, found, () => {
    const { mode, version, node, datacenter, startedAtMs, components } = found;
    const since = new Date(startedAtMs).toISOString();
    const columns = terminalColumns();
    const parts = summaryTable("COMPONENT", components, columns);
    return `${problemsText(found, columns)}heddle ${mode} ${version} on ${node} in ${datacenter}, since ${since}\n\n${parts}`;
  });
  if (missing) process.stderr.write(`heddle: not ready: ${missing.name}: ${printable(missing.summary)}\n`);
  if (missing || found.components.some(({ state }) => state === "failed")) process.exitCode = 1;
}

/** Returns the process whose socket `connect` chooses. A user who may not read its pid file gets the error of that socket. */
function processIn(runDir: string): RunningProcess | undefined {
  try {
    const running = runningProcesses(runDir);
    return running.find(({ role }) => role !== "server") ?? running[0];
  } catch {
    return undefined;
  }
}

/** With `--ready`, a process that does not respond is not ready: exit status 1 instead of 3. */
async function ask(options: StatusOptions): Promise<ProcessStatus | undefined> {
  try {
    const asked = isLocal(options) ? processIn(options.runDir) : undefined;
    const read = () => askProcess(asked, () => connect(options).status());
    // Probes repeat `--ready` by themselves, and have short timeouts.
    if (options.ready) return await read();
    return await confirmedReading({
      read,
      problemsOf: ({ components }) =>
        components.filter(({ state }) => state === "degraded" || state === "failed").map(({ name }) => name),
      settle: () => hasSettled(connect({ ...options, timeoutMs: settleTimeoutMs })),
    });
  } catch (failure) {
    const isClosed = options.http === undefined && isFabricError(failure, "API_UNREACHABLE");
    const error = (isClosed && descriptorShortageIn(options.runDir)) || (await explained(failure, options));
    if (!options.ready || !isFabricError(error)) throw error;
    reportError(error, "heddle status", options.json ?? false);
    process.exitCode = 1;
    return undefined;
  }
}

export function notReady(components: readonly ComponentStatus[]): ComponentStatus | undefined {
  const parts = needed.flatMap((name) => components.find((each) => each.name === name) ?? []);
  // A problem of one Docker network leaves the node ready, but `docker run` should not come before the first attempt.
  const docker = components.find(({ name, state }) => name === "docker networks" && state === "starting");
  return parts.find(({ state }) => state !== "ok") ?? docker;
}

/** Problems in the format of `heddle doctor`; empty for a server without an agent. */
function problemsText({ components }: ProcessStatus, columns: Columns): string {
  const host = components.find(({ name }) => name === "host");
  return (host?.problems ?? [])
    .map(({ summary, fix }) => `${summaryText("", summary, "  ", columns)}\n  fix   ${fix}\n\n`)
    .join("");
}
