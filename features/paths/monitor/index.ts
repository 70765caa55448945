/** Probes the paths to all other nodes, and the containers' way through this host: docs/guides/clouds.md#failing-paths. Both are loaded on demand. */
import type { ContainerWatch, ContainerWatchOptions } from "./container-watch.ts";
import type { MonitorOptions, PathMonitor } from "./path-monitor.ts";

export type { LostProbe } from "./container-probes.ts";
export type { ContainerFindings, ContainerWatch } from "./container-watch.ts";
export { type FailingPath, failingPath, pathProblem } from "./failing-path.ts";
export { monitorLimits } from "./limits.ts";
export type { MonitoredFabric, MonitoredPath } from "./monitored-paths.ts";
export type { PathMonitor, PathObservation } from "./path-monitor.ts";
export type { NeighbourSource } from "./pinned-neighbours.ts";

export async function openPathMonitor(options: MonitorOptions): Promise<PathMonitor> {
  return new (await import("./path-monitor.ts")).PathMonitor(options);
}

export async function openContainerWatch(options: ContainerWatchOptions): Promise<ContainerWatch> {
  return new (await import("./container-watch.ts")).ContainerWatch(options);
}
