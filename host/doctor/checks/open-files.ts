/** A process without free file descriptors cannot accept connections or start programs. */
import type { Check } from "../check.ts";

const shareMax = 0.9;

export interface ProcessFiles {
  readonly pid: number;
  readonly open: number;
  readonly limit: number;
}

export const openFiles: Check<readonly ProcessFiles[]> = {
  name: "open files",
  needsRoot: true,
  read: (host, { pids }) =>
    pids.flatMap((pid) => {
      const limit = openFilesLimit(host.read(`/proc/${pid}/limits`) ?? "");
      const open = host.list(`/proc/${pid}/fd`).length;
      return limit === undefined ? [] : [{ pid, open, limit }];
    }),
  judge: (processes) =>
    processes
      .filter(({ open, limit }) => open > limit * shareMax)
      .map(({ pid, open, limit }) => {
        const set = (value: number) => [["prlimit", `--pid=${pid}`, `--nofile=${value}:${value}`]];
        const safeFix = { commands: set(limit * 4), reverse: set(limit) };
        return { code: "host-open-files", facts: { pid, open, limit, ...safeFix }, safeFix };
      }),
};

/** Reads the soft limit from the text of proc_pid_limits(5). */
export function openFilesLimit(limits: string): number | undefined {
  const [, limit] = /^Max open files\s+(\d+)/m.exec(limits) ?? [];
  return limit === undefined ? undefined : Number(limit);
}
