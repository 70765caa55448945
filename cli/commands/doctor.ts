/** `heddle doctor [--fix]`: lists problems on this host, each with a command that fixes it. Exit status 1 if there are any. */

import { FabricError } from "../../base/errors/index.ts";
import { type Examination, examineHost, type HostUses, runningProcesses } from "../../daemon/index.ts";
import { connect } from "../connection.ts";
import { print } from "../print.ts";

interface DoctorOptions {
  readonly runDir: string;
  readonly dataDir: string;
  readonly fix?: boolean;
  readonly json?: boolean;
}

export async function doctor(options: DoctorOptions): Promise<void> {
  const { dataDir, fix = false } = options;
  if (fix && process.getuid?.() !== 0)
    throw new FabricError(
      "CLI_PERMISSION",
      "apply fixes to this host: root privileges are missing; run the command as root",
    );
  const uses = await usesOfAgent(options);
  const found = await examineHost({ dataDir, fix, ...(uses && { uses }) });
  print(options, found, () => describe(found));
  if (found.obstacles.length > 0) process.exitCode = 1;
}

/** Treats a process that does not respond as stopped. */
async function usesOfAgent({ runDir }: DoctorOptions): Promise<HostUses | undefined> {
  const agents = runningProcesses(runDir).filter(({ role }) => role !== "server");
  if (agents.length === 0) return undefined;
  const status = await connect({ runDir })
    .status()
    .catch(() => undefined);
  const details = status?.components.find(({ name }) => name === "host")?.details;
  return details?.["uses"] as HostUses | undefined;
}

function describe({ obstacles, unknown, fixed }: Examination): string {
  const notChecked = unknown.map(({ check, reason }) => `not checked: ${check} (${reason})`);
  return [
    ...fixed.map(({ summary, done, undo, error }) =>
      error === undefined
        ? `fixed: ${summary}\n  done  ${done}\n  undo  ${undo}\n`
        : `not fixed: ${summary}\n  ${error}\n`,
    ),
    ...obstacles.map(({ summary, cure }) => `${summary}\n  fix   ${cure}\n`),
    ...notChecked,
    conclusion(obstacles, unknown.length > 0),
  ].join("\n");
}

function conclusion(obstacles: Examination["obstacles"], isPartial: boolean): string {
  if (obstacles.length === 0) return isPartial ? "No other problem found." : "No problem found on this host.";
  const count = obstacles.length === 1 ? "1 problem" : `${obstacles.length} problems`;
  const isFixable = obstacles.some(({ fixable }) => fixable);
  return isFixable ? `${count}; \`heddle doctor --fix\` applies the safe fixes.` : `${count}.`;
}
