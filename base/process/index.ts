/**
 * Programs that outlive the process that started them, such as BIRD and etcd. The next process is not their parent, and
 * the kernel reuses process ids, so it recognizes them by their arguments. Source: proc(5).
 */
import { readdirSync, readFileSync, statSync } from "node:fs";

/** Returns the command line of a process; empty if it has ended. */
export function argumentsOf(pid: number): readonly string[] {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0").slice(0, -1);
  } catch {
    return [];
  }
}

/** Returns a process of the user that has this argument. Cost: one read per process of the host. */
export function findProcess(argument: string, uid: number): number | undefined {
  return readdirSync("/proc")
    .map(Number)
    .find(
      (pid) =>
        pid > 0 &&
        argumentsOf(pid).includes(argument) &&
        statSync(`/proc/${pid}`, { throwIfNoEntry: false })?.uid === uid,
    );
}

/** Does nothing if the process has just ended. */
export function sendSignal(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch {
    // The caller checks whether the process still runs.
  }
}
