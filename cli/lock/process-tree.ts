/**
 * A command and its descendants. A shell that gets a signal leaves its children running, and they must not outlive the lock.
 * A process group would be simpler, but Node creates one only with a new session, which takes the terminal from the command.
 *
 * A process is identified by its ID and start time, so a reused ID is not mistaken for it. Source: proc_pid_stat(5).
 */
import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

const pollMs = 50;

interface Process {
  readonly pid: number;
  readonly parent: number;
  readonly started: string | undefined;
}

export class ProcessTree {
  #members: readonly Process[];

  /** `root` is undefined for a command that did not start. */
  constructor(root: number | undefined) {
    this.#members = root === undefined ? [] : running(root);
  }

  /** Records the current descendants, which cannot be found after their parent has ended. */
  refresh(): void {
    const members = new Map(this.#members.filter(isRunning).map((each) => [each.pid, each]));
    const pids = members.size === 0 ? [] : readdirSync("/proc").map(Number).filter(Number.isInteger);
    const children = Map.groupBy(pids.flatMap(running), ({ parent }) => parent);
    // The iteration also visits the entries that it adds.
    for (const pid of members.keys())
      for (const child of children.get(pid) ?? []) members.set(child.pid, child);
    this.#members = [...members.values()];
  }

  signal(signal: NodeJS.Signals): void {
    this.refresh();
    for (const { pid } of this.#members) {
      try {
        process.kill(pid, signal);
      } catch {
        // The process has just ended, or belongs to another user.
      }
    }
  }

  /** Resolves when all recorded processes have ended. */
  async ended(): Promise<void> {
    while (this.#members.some(isRunning)) await sleep(pollMs);
  }
}

function isRunning({ pid, started }: Process): boolean {
  return running(pid).some((now) => now.started === started);
}

/** Returns an empty list for a process that has ended. */
function running(pid: number): readonly Process[] {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return fields[0] === "Z" ? [] : [{ pid, parent: Number(fields[1]), started: fields[19] }];
  } catch {
    return [];
  }
}
