/**
 * `heddle down --purge`: restores the host to its state before Heddle, by the `purge` of every part of the agent. A
 * failure of one part does not stop the others. Files go last and only after a complete purge, because the next attempt
 * needs the journal. No process of this node may run meanwhile, except beside a dry run.
 */

import { existsSync, rmSync } from "node:fs";
import { systemClock } from "../../../base/clock/index.ts";
import { FabricError, isFabricError, messageOf } from "../../../base/errors/index.ts";
import { count } from "../../../base/text/index.ts";
import type { Kernel } from "../../../kernel/index.ts";
import { type KernelFailure, removeTables } from "../../../overlay/index.ts";
import { type AgentPart, declaredTables, type Purge } from "../agent-part.ts";
import { journalPath, openAgentJournal } from "./agent-journal.ts";

export interface PurgeOptions {
  readonly dataDir: string;
  readonly runDir: string;
}

export interface PurgeRun extends PurgeOptions {
  readonly isDryRun: boolean;
  readonly kernelSteps?: readonly string[] | undefined;
}

/** A dry run lists its failures as comments. @throws DAEMON_PURGE_INCOMPLETE, STORE_LOCKED */
export async function purgeParts(
  parts: readonly AgentPart[],
  kernel: Kernel,
  { dataDir, runDir, isDryRun, kernelSteps }: PurgeRun,
): Promise<readonly string[]> {
  const problems: KernelFailure[] = [];
  const report = (found: readonly KernelFailure[]) => problems.push(...found);
  const attempt = async <T>(what: string, step: () => T): Promise<Awaited<T> | undefined> => {
    try {
      return await step();
    } catch (error) {
      const code = isFabricError(error) ? error.code : "DAEMON_PURGE_INCOMPLETE";
      problems.push({ what, code, message: `${what}: ${messageOf(error)}` });
      return undefined;
    }
  };
  const hasJournal = !kernelSteps && existsSync(journalPath(dataDir));
  const journal = hasJournal ? await openAgentJournal(dataDir, systemClock) : undefined;
  const context = { dataDir, runDir, kernel, journal, kernelSteps, report };
  const purges: { readonly name: string; readonly purge: Purge }[] = [];
  for (const part of parts.toReversed()) {
    const purge = await attempt(part.name, () => part.purge?.(context));
    if (purge) purges.push({ name: part.name, purge });
  }
  const steps: string[] = [];
  for (const { name, purge } of purges)
    steps.push(...((await attempt(name, () => purge.undo?.(isDryRun))) ?? []));
  // Only now, because policies must last as long as the containers' links. In a dry run, a part may have listed its table already.
  const ofTables = await attempt("nftables", () => removeTables(kernel, declaredTables(parts), isDryRun));
  steps.push(...(ofTables ?? []).filter((step) => !steps.includes(step)));
  if (!isDryRun) for (const { name, purge } of purges) await attempt(name, () => purge.sweep?.());
  await journal?.close();
  if (!isDryRun) assertComplete(problems);
  const files = purges.flatMap(({ purge }) => purge.files ?? []).filter((path) => existsSync(path));
  if (!isDryRun) for (const path of files) rmSync(path, { force: true });
  return [...steps, ...files.map((path) => `rm ${path}`), ...problems.map(({ message }) => `# ${message}`)];
}

function assertComplete(problems: readonly KernelFailure[]): void {
  const [first] = problems;
  if (!first) return;
  throw new FabricError(
    "DAEMON_PURGE_INCOMPLETE",
    `purge: ${first.message}; ${count(problems.length, "step")} failed, all others are done; run the purge again`,
    { details: { problems } },
  );
}
