/**
 * A type of check that runs at an interval: its fields, its JSON form, its validation and its run, in one object. To
 * add a type, write `NAME-probe.ts` and list it in `probe-types.ts`.
 */
import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import type { HealthLimits } from "../limits.ts";
import type { AllowedTargets } from "./allowed-targets.ts";
import type { ProbeScope } from "./probe-scope.ts";

export type CheckStatus = "passing" | "warning" | "critical";

/** Fields of every probe that runs at an interval. */
export interface Timing {
  readonly intervalMs: number;
  readonly timeoutMs?: number;
}

export interface ProbeType<P extends Timing & { readonly kind: string }> {
  readonly kind: P["kind"];
  /** Field of Consul's JSON that selects this type, such as `HTTP`. */
  readonly field: string;
  /** The other fields that it reads, named as in `CheckFields`. */
  readonly options: readonly string[];
  /** Runs a program: requires `--enable-scripts`, and may take longer by default. */
  readonly isProgram?: true;
  /** Whether a check in JSON has this type. Default: `field` is a text and not blank. */
  isSelected?(fields: CheckFields): boolean;
  /** @throws HEALTH_INVALID_CHECK */
  read(fields: CheckFields): Omit<P, keyof Timing | "kind">;
  /** Returns the reason why the probe cannot run, apart from its timing. */
  problemOf(probe: P): string | undefined;
  /** Returns the reason why every run would fail although the definition is complete: a value that cannot be sent. */
  flawOf(probe: P): string | undefined;
  /** Returns the beginning of each output, such as `TCP connect web:80`. A program has none. */
  subjectOf?(probe: P): string;
  /** A rejection makes the check critical. Every socket, stream and process must belong to `context.scope`. */
  run(probe: P, context: ProbeContext): Promise<ProbeResult>;
}

export interface ProbeResult {
  readonly status: CheckStatus;
  readonly output: string;
}

export interface ProbeContext {
  readonly clock: Clock;
  readonly limits: HealthLimits;
  readonly scope: ProbeScope;
  /** Aborts at the timeout of the probe, and when its check is removed. */
  readonly signal: AbortSignal;
  readonly timeoutMs: number;
  /** Absent: any address. A probe that connects must apply it, as `addressesOf` does. */
  readonly allowed?: AllowedTargets | undefined;
  /** Absent on a node without a container engine. */
  readonly exec?: ContainerExec | undefined;
  /** The name or number of the user who runs scripts. Absent: that of this process. */
  readonly scriptUser?: string | undefined;
}

/** Runs a program in a container. @throws any error when it cannot be run; ends soon after the signal aborts */
export type ContainerExec = (
  container: string,
  args: readonly string[],
  options: {
    readonly signal: AbortSignal;
    /** Called with the program's output, both stdout and stderr. */
    readonly onOutput: (bytes: Buffer) => void;
  },
) => Promise<{ readonly exitCode: number }>;

/**
 * The fields of a check in JSON. Names are in lower case without underscores, and the first one that is present counts.
 * @throws any error for a value of another type
 */
export interface CheckFields {
  text(...names: readonly string[]): string | undefined;
  texts(...names: readonly string[]): readonly string[] | undefined;
  boolean(...names: readonly string[]): boolean | undefined;
  /** The value of an object, unchanged. */
  value(...names: readonly string[]): unknown;
  object(...names: readonly string[]): object | undefined;
}

/** Omits fields without a value, so that they get their default. */
export function withValue<T extends Readonly<Record<string, unknown>>>(
  fields: T,
): { readonly [K in keyof T]?: Exclude<T[K], undefined> } {
  const present = Object.entries(fields).filter(([, value]) => value !== undefined && value !== "");
  return Object.fromEntries(present) as { [K in keyof T]?: Exclude<T[K], undefined> };
}

export function probeFailed(why: string): FabricError {
  return new FabricError("HEALTH_PROBE_FAILED", why);
}

export function invalidCheck(why: string): FabricError {
  return new FabricError("HEALTH_INVALID_CHECK", `Invalid check: ${why}`);
}
