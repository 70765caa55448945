/** The run directory of an installation that is repeated, as after an upgrade. */
import { dirname, resolve } from "node:path";
import type { Command } from "commander";
import { printable } from "../base/files/index.ts";

/**
 * Returns the directory of the socket that the installed plugin calls, unless `--run-dir` or its variable names another.
 * The plugin's file does not show that directory to a reader, so a note names it.
 */
export function installedRunDir(command: Command, installedSocket: string | undefined): string {
  const runDir = resolve(command.getOptionValue("runDir") as string);
  if (installedSocket === undefined || command.getOptionValueSource("runDir") !== "default") return runDir;
  const kept = dirname(installedSocket);
  if (kept !== runDir)
    process.stderr.write(
      `heddle: the plugin keeps its run directory ${printable(kept)}; \`--run-dir ${runDir}\` restores the default\n`,
    );
  return kept;
}
