/**
 * The name and the command line of this process, which every user of the host can read. Without a name, `ps`, `top` and `ss`
 * show Node's path and `MainThread`. Source: proc_pid_cmdline(5), proc_pid_comm(5).
 */
import { writeFileSync } from "node:fs";

/** Join tokens and the secrets of ACL tokens. They are found by their form, because no option is parsed yet. */
const secrets = /heddle1[\w-]*\.[\da-f]{12}\.[\w.-]+|[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}/gi;

/** The first act of every process. */
export function hideSecrets(): void {
  if (process.argv.slice(2).join(" ").match(secrets)) setTitle();
}

export function nameProcess(): void {
  setTitle();
  try {
    writeFileSync("/proc/self/comm", "heddle");
  } catch {
    // With a read-only /proc, the name keeps its arguments.
  }
}

/** Sets the command line, and its first 15 bytes as the name. `process.argv` is a copy, and stays whole. */
function setTitle(): void {
  process.title = ["heddle", ...process.argv.slice(2)].join(" ").replace(secrets, "***");
}
