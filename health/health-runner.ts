/**
 * Runs all checks of this node. `put` is idempotent: an unchanged definition does not affect a running check, and a
 * changed one replaces it and keeps its status. After a refused definition, the previous one continues to run.
 */
import { isDeepStrictEqual } from "node:util";
import type { Clock } from "../base/clock/index.ts";
import { FabricError } from "../base/errors/index.ts";
import { Slots } from "../base/queue/index.ts";
import { assertRunnable } from "./assert-runnable.ts";
import { type AliasSource, type Check, isManual, isTimed, type StatusSink } from "./check.ts";
import { type HealthLimits, healthLimits } from "./limits.ts";
import { clipText } from "./probes/output.ts";
import type { CheckStatus, ContainerExec } from "./probes/probe.ts";
import { probeTypeOf } from "./probes/probe-types.ts";
import { type CheckEnvironment, type Resumed, RunningCheck } from "./running-check.ts";

export interface HealthRunnerOptions {
  readonly clock: Clock;
  /** Uniform in [0, 1): distributes the first runs over their interval. */
  readonly random: () => number;
  readonly sink: StatusSink;
  /** Every client that can register a script then has the rights of its user. Default false. */
  readonly enableScripts?: boolean;
  /** Allows only the scripts of checks with `isFromFile`. Default false. */
  readonly enableLocalScripts?: boolean | undefined;
  /** Returns a user other than root who runs the scripts now. Default: that of this process. */
  readonly scriptUser?: () => string | undefined;
  /** The source for aliases. Without it, aliases are refused. */
  readonly aliases?: AliasSource;
  /** The container engine of this node. Without it, checks in containers are refused. */
  readonly exec?: ContainerExec;
  readonly limits?: Partial<HealthLimits>;
}

export class HealthRunner {
  readonly #environment: CheckEnvironment;
  readonly #enableScripts: boolean;
  readonly #enableLocalScripts: boolean;
  readonly #follows: boolean;
  readonly #checks = new Map<string, RunningCheck>();
  /** Stopped checks that may still have a probe in progress. */
  readonly #stopping = new Set<Promise<void>>();

  constructor(options: HealthRunnerOptions) {
    const limits = { ...healthLimits, ...options.limits };
    this.#enableScripts = options.enableScripts ?? false;
    this.#enableLocalScripts = options.enableLocalScripts ?? false;
    this.#environment = {
      clock: options.clock,
      random: options.random,
      sink: options.sink,
      limits,
      probeSlots: new Slots(limits.probesInFlightMax),
      scriptSlots: new Slots(limits.scriptsInFlightMax),
      aliases: options.aliases ?? (() => () => undefined),
      exec: options.exec,
      scriptUser: options.scriptUser,
    };
    this.#follows = options.aliases !== undefined;
  }

  /** Validates the check without starting it. See `assertRunnable` for `onFlaw`. @throws the same errors as `put` */
  assertAccepts(check: Check, onFlaw?: (error: FabricError) => void): void {
    assertRunnable(check, onFlaw);
    const { probe } = check;
    const lacks = this.#lacking(check);
    if (lacks !== undefined) {
      throw new FabricError("HEALTH_INVALID_CHECK", `run check "${check.id}": this node has no ${lacks}`, {
        details: { check: check.id, kind: probe.kind },
      });
    }
    if (isTimed(probe) && probeTypeOf(probe)?.isProgram) this.#assertMayRunProgram(check);
    const { checksMax } = this.#environment.limits;
    if (!this.#checks.has(check.id) && this.#checks.size >= checksMax) {
      throw new FabricError(
        "HEALTH_LIMIT",
        `run check "${check.id}": the maximum of ${checksMax} checks is reached on this node`,
        { fix: "remove some or raise limits.checks", details: { check: check.id, checksMax } },
      );
    }
  }

  /**
   * @param resumed state of a check that ran before a restart
   * @throws HEALTH_INVALID_CHECK, HEALTH_SCRIPTS_DISABLED, HEALTH_LIMIT
   */
  put(check: Check, resumed?: Resumed): void {
    this.assertAccepts(check);
    const previous = this.#checks.get(check.id);
    if (previous && isDeepStrictEqual(previous.check, check)) return;
    if (previous) this.#stop(previous);
    this.#checks.set(check.id, new RunningCheck(check, this.#environment, previous, resumed));
  }

  /** Does nothing when the check does not exist. */
  remove(checkId: string): void {
    const check = this.#checks.get(checkId);
    if (!check) return;
    this.#checks.delete(checkId);
    this.#stop(check);
  }

  /**
   * Sets the status of a TTL or manual check, and restarts its TTL.
   * @throws HEALTH_CHECK_NOT_FOUND, HEALTH_CHECK_NOT_MANUAL
   */
  setTtl(checkId: string, status: CheckStatus, output: string): void {
    const running = this.#checks.get(checkId);
    if (!running) {
      throw new FabricError(
        "HEALTH_CHECK_NOT_FOUND",
        `set check "${checkId}": no such check on this node; register it first`,
        { details: { check: checkId } },
      );
    }
    const { probe } = running.check;
    if (probe.kind !== "ttl" && !isManual(probe)) {
      throw new FabricError(
        "HEALTH_CHECK_NOT_MANUAL",
        `set check "${checkId}": a check of kind ${probe.kind} sets its own status; register a TTL check to set it manually`,
        { details: { check: checkId, kind: probe.kind } },
      );
    }
    running.input({ kind: "set", status, output: clipText(output, this.#environment.limits.outputMaxBytes) });
  }

  /** Returns the current status and output; the output may be newer than the last reported one. */
  current(checkId: string): { readonly status: CheckStatus; readonly output: string } | undefined {
    const check = this.#checks.get(checkId);
    return check && { status: check.status, output: check.output };
  }

  /** Stops all checks and waits for their probes. Nothing is reported afterwards. */
  async close(): Promise<void> {
    for (const check of this.#checks.values()) this.#stop(check);
    this.#checks.clear();
    await Promise.all(this.#stopping);
  }

  /** The advice names the narrower option, because the other one gives the node to every client that may register a service. */
  #assertMayRunProgram({ id, isFromFile, probe }: Check): void {
    const scriptUser = this.#environment.scriptUser?.();
    if (scriptUser !== undefined && probe.kind === "exec")
      throw new FabricError(
        "HEALTH_SCRIPTS_DISABLED",
        `run check "${id}": a program in a container would give the script user ${scriptUser} root's access to Docker; use a script, or set script-user to root`,
        { details: { check: id } },
      );
    if (this.#enableScripts || (this.#enableLocalScripts && isFromFile)) return;
    const why = this.#enableLocalScripts
      ? "script checks are disabled outside of definition files; move it to such a file"
      : `script checks are disabled on this node; ${isFromFile ? "" : "define it in a file and "}enable them with --enable-local-scripts`;
    throw new FabricError(
      "HEALTH_SCRIPTS_DISABLED",
      `run check "${id}": ${why}, or use another kind of check`,
      {
        details: { check: id },
      },
    );
  }

  #lacking({ probe: { kind } }: Check): string | undefined {
    if (kind === "exec" && !this.#environment.exec) return "container engine; see --docker";
    return kind === "alias" && !this.#follows ? "catalog to follow" : undefined;
  }

  #stop(check: RunningCheck): void {
    const stopped = check.stop().finally(() => this.#stopping.delete(stopped));
    this.#stopping.add(stopped);
  }
}
