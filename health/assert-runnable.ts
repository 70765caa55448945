/** Rejects a definition that cannot run, before any part of it starts. */
import { FabricError } from "../base/errors/index.ts";
import { type Check, isTimed } from "./check.ts";
import type { Timing } from "./probes/probe.ts";
import { probeTypeOf } from "./probes/probe-types.ts";

/**
 * @param onFlaw receives the error of a value that cannot be sent, which is otherwise thrown
 * @throws HEALTH_INVALID_CHECK
 */
export function assertRunnable(check: Check, onFlaw?: (error: FabricError) => void): void {
  const problem = check.id === "" ? "its id is empty" : problemOf(check);
  const cause = problem ?? flawOf(check);
  if (cause === undefined) return;
  const error = new FabricError("HEALTH_INVALID_CHECK", `run check "${check.id}": ${cause}`, {
    fix: "correct its definition and register it again",
    details: { check: check.id, kind: check.probe.kind },
  });
  if (problem !== undefined || !onFlaw) throw error;
  onFlaw(error);
}

function flawOf({ probe }: Check): string | undefined {
  if (isTimed(probe)) return probeTypeOf(probe)?.flawOf(probe);
  const isBroken = probe.kind === "alias" && probe.node?.isWellFormed() === false;
  return isBroken ? "the name of the node to follow is not valid Unicode" : undefined;
}

function problemOf(check: Check): string | undefined {
  const { probe } = check;
  if (isTimed(probe)) {
    const type = probeTypeOf(probe);
    if (!type) return `its type "${probe.kind}" is unknown`;
    return timingProblem(check, probe) ?? type.problemOf(probe);
  }
  if (probe.kind === "ttl" && !isPositive(probe.ttlMs)) return `its TTL ${probe.ttlMs} ms is not positive`;
  if (probe.kind === "alias" && !probe.node && !probe.service)
    return "the node or service to follow is missing";
  return undefined;
}

function timingProblem(check: Check, { intervalMs, timeoutMs }: Timing): string | undefined {
  if (!isPositive(intervalMs)) return `its interval ${intervalMs} ms is not positive`;
  if (timeoutMs !== undefined && !isPositive(timeoutMs)) return `its timeout ${timeoutMs} ms is not positive`;
  const { failuresBeforeWarning: warning = 0, failuresBeforeCritical: critical = 0 } = check;
  return warning > Math.max(1, critical)
    ? `the warning threshold (${warning} failures) exceeds the critical threshold (${critical})`
    : undefined;
}

function isPositive(value: number): boolean {
  return Number.isFinite(value) && value > 0;
}
