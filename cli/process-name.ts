/** Names this process for `ps`, `top` and `ss`, which would otherwise show Node's path and `MainThread`. Source: proc_pid_comm(5). */
import { writeFileSync } from "node:fs";

export function nameProcess(): void {
  // Sets the command line, and its first 15 bytes as the name.
  process.title = ["heddle", ...process.argv.slice(2)].join(" ");
  try {
    writeFileSync("/proc/self/comm", "heddle");
  } catch {
    // With a read-only /proc, the name keeps its arguments.
  }
}
