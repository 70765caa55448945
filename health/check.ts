/**
 * The definition of a check: the only one, from the API to the runner. Workloads register it with their agent, which
 * stores it in its journal as JSON, so the names of its fields are released. Times are in milliseconds.
 *
 * Defaults follow Consul: a check starts as critical, one result is enough to change it, a network probe may take 10 s
 * and a program 30 s.
 */
import type { AllowedTargets } from "./probes/allowed-targets.ts";
import type { CheckStatus } from "./probes/probe.ts";
import type { TimedProbe } from "./probes/probe-types.ts";

/** The workload reports its status itself; no report for `ttlMs` is critical. */
export interface TtlProbe {
  readonly kind: "ttl";
  readonly ttlMs: number;
}

/** Follows the checks of a node, or of a service on it. */
export interface AliasProbe {
  readonly kind: "alias";
  /** Absent: this node. */
  readonly node?: string;
  /** Id of the instance; absent: only the node's own checks. */
  readonly service?: string;
}

/** Runs nothing. `docker`: follows the HEALTHCHECK of a container; `none`: the status is set manually. */
export interface ManualProbe {
  readonly kind: "docker" | "none";
}

/** Determines the status of a check. `health/probes` has one file for each kind that runs at an interval. */
export type CheckProbe = TimedProbe | TtlProbe | AliasProbe | ManualProbe;

export interface CheckDefinition {
  readonly id?: string;
  readonly name?: string;
  readonly notes?: string;
  /** Status before the first result. Default `critical`. */
  readonly status?: CheckStatus;
  readonly output?: string;
  /** Lowers the limit of the same name for this check. */
  readonly outputMaxBytes?: number;
  readonly probe: CheckProbe;
  /** Absent: the probe may connect to any address. No field of the API sets it. */
  readonly allowed?: AllowedTargets;
  /** Consecutive successes until the check passes. 0 and 1 mean immediately. */
  readonly successBeforePassing?: number;
  /** Consecutive failures until the check warns. Default: `failuresBeforeCritical`, so it never warns. */
  readonly failuresBeforeWarning?: number;
  /** Consecutive failures until the check is critical. 0 and 1 mean immediately. */
  readonly failuresBeforeCritical?: number;
  /** Deregisters the service instance after this time in `critical`. Raised to `deregisterAfterMinMs`. */
  readonly deregisterCriticalServiceAfterMs?: number;
}

/** A definition with the ids of its registration. Two are equal if their JSON text is. */
export interface Check extends CheckDefinition {
  readonly id: string;
  /** The service instance that the check belongs to; absent or empty for a check of the node. */
  readonly serviceId?: string;
  /** A definition file of this node has it, so its author controls the node anyway. */
  readonly isFromFile?: boolean;
}

export function isTimed(probe: CheckProbe): probe is TimedProbe {
  return probe.kind !== "ttl" && probe.kind !== "alias" && !isManual(probe);
}

export function isManual(probe: CheckProbe): probe is ManualProbe {
  return probe.kind === "docker" || probe.kind === "none";
}

/**
 * Reports the status that an alias follows, immediately or soon, and on each change. Returns a function that
 * unsubscribes; calls must not throw.
 */
export type AliasSource = (
  checkId: string,
  alias: AliasProbe,
  report: (status: CheckStatus, output: string) => void,
) => () => void;

/** Receives the results of checks: the agent's own registrations. Calls must not throw. */
export interface StatusSink {
  report(checkId: string, status: CheckStatus, output: string): void;
  /** The check was critical for longer than its `deregisterCriticalServiceAfterMs`. */
  deregister(serviceId: string): void;
}
