/** The row `containers` of `heddle status`, which appears while running containers lack an interface. */
import type { ComponentStatus } from "../../../api/index.ts";
import { count, someOf } from "../../../base/text/index.ts";

export function cutOffComponents(endpoints: readonly string[]): ComponentStatus[] {
  if (endpoints.length === 0) return [];
  const removed = `removed ${count(endpoints.length, "interface")} of running containers (${someOf(endpoints)})`;
  const summary = `${removed}, as the node lost its data directory or its node lease; recreate those containers`;
  return [{ name: "containers", state: "degraded", summary, details: { endpoints } }];
}
