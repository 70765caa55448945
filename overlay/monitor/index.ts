/** Probes the paths to all other nodes: docs/concepts/paths.md. The monitor itself is loaded on demand. */
import type { MonitorOptions, PathMonitor } from "./path-monitor.ts";

export { monitorLimits } from "./limits.ts";
export type { MonitoredFabric, MonitoredPath } from "./monitored-paths.ts";
export type { PathFault } from "./path-check.ts";
export type { PathMonitor, PathObservation } from "./path-monitor.ts";

export async function openPathMonitor(options: MonitorOptions): Promise<PathMonitor> {
  return new (await import("./path-monitor.ts")).PathMonitor(options);
}
