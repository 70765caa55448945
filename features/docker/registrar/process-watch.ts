/**
 * Checks whether a container's main process is alive while the engine is unreachable. A pid is valid only if
 * its control group contains the container's id, which proves that agent and engine share a pid namespace. The
 * start time then distinguishes it from a later process with the same pid (proc(5)).
 */
import { readdirSync, readFileSync } from "node:fs";

export interface ProcessMark {
  readonly pid: number;
  readonly startTicks: string;
}

/** Undefined if the process cannot be identified from this namespace. */
export function markProcess(pid: number, containerId: string): ProcessMark | undefined {
  if (pid <= 0) return undefined;
  const startTicks = startTicksOf(pid);
  if (startTicks === undefined || !read(`/proc/${pid}/cgroup`)?.includes(containerId)) return undefined;
  return { pid, startTicks };
}

/** Returns the oldest process of each of these containers that runs, without asking the engine. */
export function findProcesses(containerIds: ReadonlySet<string>): ReadonlyMap<string, ProcessMark> {
  const found = new Map<string, ProcessMark>();
  if (containerIds.size === 0) return found;
  for (const pid of readdirSync("/proc").map(Number).filter(Boolean)) {
    const id = read(`/proc/${pid}/cgroup`)
      ?.match(/[0-9a-f]{64}/g)
      ?.find((each) => containerIds.has(each));
    const mark = id && markProcess(pid, id);
    if (mark && Number(mark.startTicks) < Number(found.get(id)?.startTicks ?? Infinity)) found.set(id, mark);
  }
  return found;
}

export function isAlive({ pid, startTicks }: ProcessMark): boolean {
  return startTicksOf(pid) === startTicks;
}

/**
 * Returns field 22 of stat. The second field, the program's name, may contain any character. A zombie counts as
 * dead.
 */
function startTicksOf(pid: number): string | undefined {
  const stat = read(`/proc/${pid}/stat`);
  const fields = stat?.slice(stat.lastIndexOf(")") + 2).split(" ");
  return fields?.[0] === "Z" ? undefined : fields?.[19];
}

function read(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return undefined;
  }
}
