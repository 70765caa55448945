/** `heddle lock`. */
import type { Command } from "commander";
import { define, remote } from "./options.ts";

export function defineLock(program: Command): void {
  remote(
    define(
      program,
      "lock",
      "run a command while holding a lock, so that it runs on one node at a time",
      "heddle lock locks/backup ./backup.sh",
      "heddle lock --timeout 10s locks/backup ./backup.sh --full",
      "heddle lock -n 3 locks/upgrade ./upgrade.sh",
    ),
  )
    .option("-n, --limit <count>", "maximum number of holders; every holder must use the same number", "1")
    .option("--timeout <time>", "give up if the lock is not free within this time (default: wait)")
    .option("--name <name>", "name of the session")
    .argument("<prefix>", "the key PREFIX/.lock is the lock, also for `consul lock`")
    .argument("<command...>", "command to run; one argument alone is run by the shell")
    .addHelpText("after", "\nExit status: that of the command.")
    .passThroughOptions()
    .action(async (prefix, command, options) =>
      (await import("../commands/lock.ts")).lock(prefix, command, options),
    );
}
