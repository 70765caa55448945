/** The commands that run a process and accept every key of the configuration file. */
import type { Command } from "commander";

export const roles: readonly string[] = ["up", "server", "agent"];

export function isRole(command: Command): boolean {
  return roles.includes(command.name());
}

/** The only key of the file that no role reads. `heddle snapshot save --every` runs its command. */
export const backupCommandKey = "backup-command";
