/**
 * Programs that outlive the process that started them, such as BIRD and etcd. The next process is not their parent, and
 * the kernel reuses process ids, so it recognizes them by their arguments. Source: proc(5).
 */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { resolve } from "node:path";

/** Returns the command line of a process; empty if it has ended. */
export function argumentsOf(pid: number): readonly string[] {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0").slice(0, -1);
  } catch {
    return [];
  }
}

/**
 * Returns a process of the user that has this argument. With `directory`, it skips a process that has another directory at
 * that path, as one in a container does. Cost: one read per process of the host.
 */
export function findProcess(argument: string, uid: number, directory?: string): number | undefined {
  return readdirSync("/proc")
    .map(Number)
    .find(
      (pid) =>
        pid > 0 &&
        argumentsOf(pid).includes(argument) &&
        statSync(`/proc/${pid}`, { throwIfNoEntry: false })?.uid === uid &&
        (directory === undefined || !seesAnother(pid, resolve(directory))),
    );
}

function seesAnother(pid: number, path: string): boolean {
  try {
    const ours = statSync(path);
    const theirs = statSync(`/proc/${pid}/root${path}`);
    return ours.dev !== theirs.dev || ours.ino !== theirs.ino;
  } catch {
    // The root of a process with more privileges is hidden.
    return false;
  }
}

/** Does nothing if the process has just ended. */
export function sendSignal(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch {
    // The caller checks whether the process still runs.
  }
}
