/**
 * Ten times the size: how one change reaches a thousand waiting clients, and how the CPU time grows with keys,
 * services, waiters, contenders for a lock, sets, checks, containers and networks. Heddle runs on core 0, its clients on core 1.
 */
import { run } from "../lab/command.ts";
import { loadCore } from "./kv-servers.ts";
import { type BenchResult, type BenchRow, machine } from "./result.ts";
import { measureChecks, measurePage, measureRender } from "./scale/follower-growth.ts";
import { measureContainers, measureNetworks } from "./scale/node-growth.ts";
import { measureKeys, measureLock, measureServices, measureWaiters } from "./scale/registry-growth.ts";
import { measureFilter, measureTokens } from "./scale/shared-reads.ts";
import { measureRestart, measureSets } from "./scale/stored-growth.ts";
import { measureWake } from "./scale/wake.ts";

const parts: Readonly<Record<string, () => Promise<BenchRow[]>>> = {
  wake: () => measureWake("server"),
  agent: () => measureWake("agent"),
  keys: measureKeys,
  services: measureServices,
  waiters: measureWaiters,
  lock: measureLock,
  tokens: measureTokens,
  filter: measureFilter,
  sets: measureSets,
  restart: measureRestart,
  checks: measureChecks,
  render: measureRender,
  page: measurePage,
  containers: measureContainers,
  networks: measureNetworks,
};

/** @param only names of parts, separated by commas; all parts without it */
export async function measureScale(only?: string): Promise<BenchResult> {
  const names = Object.keys(parts);
  const chosen = only?.split(",") ?? names;
  const unknown = chosen.find((name) => !names.includes(name));
  if (unknown !== undefined)
    throw new Error(`--part: there is no part "${unknown}"; use ${names.join(", ")}`);
  run(["taskset", "--all-tasks", "--cpu-list", "--pid", loadCore, String(process.pid)]);
  const rows: BenchRow[] = [];
  for (const [name, measure] of Object.entries(parts))
    if (chosen.includes(name)) rows.push(...(await measure()));
  return { bench: "scale", machine: machine(), rows };
}
