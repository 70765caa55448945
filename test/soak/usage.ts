/** Resources that a process uses, from proc(5). */
import { readdirSync, readFileSync } from "node:fs";

export interface Usage {
  /** Private memory (RssAnon). */
  readonly memoryMib: number;
  readonly descriptors: number;
  readonly cpuSeconds: number;
  /** Entries of conntrack in the process's network namespace. */
  readonly trackedFlows: number;
}

const ticksPerSecond = 100;

export function usageOf(pid: number): Usage {
  const [, kib] = /^RssAnon:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8")) ?? [];
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  const [user, system] = stat
    .slice(stat.lastIndexOf(")") + 2)
    .split(" ")
    .slice(11);
  const [, entries = ""] = readFileSync(`/proc/${pid}/net/stat/nf_conntrack`, "utf8").split("\n");
  return {
    memoryMib: Number(kib) / 1024,
    descriptors: readdirSync(`/proc/${pid}/fd`).length,
    cpuSeconds: (Number(user) + Number(system)) / ticksPerSecond,
    trackedFlows: Number.parseInt(entries, 16),
  };
}
