/**
 * A command and its descendants. A shell that gets a signal leaves its children running, and they must not outlive the lock.
 * A process group would be simpler, but Node creates one only with a new session, which takes the terminal from the command.
 *
 * A process is identified by its ID and start time, so a reused ID is not mistaken for it. Source: proc_pid_stat(5).
 */
import { spawn } from "node:child_process";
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

/** A shell, because a second Node would cost 40 MB for each lock. The pipe closes without a line only if this process dies. */
const watcherScript = `
  tree() { echo $1; for child in $(grep -ls "^PPid:.$1$" /proc/[0-9]*/status | cut -d/ -f3); do tree $child; done; }
  read -r _ && exit
  members=$(tree $1)
  kill $members
  sleep $2
  kill -9 $(for member in $members; do tree $member; done)`;

/** Ends a command and its descendants if this process is killed. Returns a function that cancels this. */
export function endWithThisProcess(root: number | undefined, killAfterMs: number): () => void {
  if (root === undefined) return () => undefined;
  const watcher = spawn("/bin/sh", ["-c", watcherScript, "sh", `${root}`, `${killAfterMs / 1000}`], {
    stdio: ["pipe", "ignore", "ignore"],
    // A signal to the process group must not reach it.
    detached: true,
  });
  const warn = () =>
    process.stderr.write("heddle: the command is not watched, and would outlive a killed lock\n");
  watcher.on("error", warn).unref();
  watcher.stdin.on("error", () => undefined);
  return () => {
    watcher.stdin.end("\n");
  };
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
