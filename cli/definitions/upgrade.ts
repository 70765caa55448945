/** `heddle upgrade`. */
import type { Command } from "commander";
import { asksFirst, define, remote } from "./options.ts";

export function defineUpgrade(program: Command): void {
  const upgrade = define(
    program,
    "upgrade",
    "end an upgrade of the fabric, after you have installed the new release on all hosts",
    "heddle upgrade finish --dry-run",
  );
  asksFirst(
    remote(
      define(
        upgrade,
        "finish",
        "save a complete backup, shut the previous release out, and migrate the store; until then, a rollback is a downgrade of the package",
        "heddle upgrade finish --dry-run",
        "heddle upgrade finish",
        "heddle upgrade finish --yes --backup - > before-upgrade-$(date +%s).backup",
      ),
    ),
  )
    .option(
      "--backup <file>",
      "file for the backup, or - for standard output (default: a new file in the server's data directory)",
    )
    .action(async (options) => (await import("../commands/upgrade.ts")).finish(options));
}
