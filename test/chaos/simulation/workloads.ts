/**
 * The workloads behind one machine's services, and the program that their checks run. The status that the
 * node reports is compared with the actual check results.
 */
import type { ContainerExec } from "../../../health/index.ts";
import type { CheckStatus, ServiceDefinition } from "../../../registry/index.ts";
import type { Life, Machine } from "./life.ts";
import type { Random } from "./random.ts";
import type { Simulation } from "./simulation-state.ts";

export const checkEveryMs = 5000;
export const deregisterAfterMs = 60_000;
/** Time that a removal may take on a slow disk. */
const removalMs = 120_000;
const never = Number.NEGATIVE_INFINITY;
const exitCodes = [0, 0, 1, 2] as const;

type ExitCode = (typeof exitCodes)[number];

interface Workload {
  exitCode: ExitCode;
  /** Check results, oldest first. */
  readonly answers: CheckStatus[];
  /** Time of the last result that was not critical. */
  wellAtMs: number;
  /** Time of recovery, after being critical for so long that deregistration may have started. */
  rescuedAtMs: number;
}

export class Workloads {
  readonly #simulation: Simulation;
  readonly #machine: Machine;
  readonly #all = new Map<string, Workload>();

  constructor(simulation: Simulation, machine: Machine) {
    this.#simulation = simulation;
    this.#machine = machine;
  }

  /** Sets a workload to passing, warning or critical; at random by default. */
  change(id: string, exitCode: ExitCode = this.#simulation.random.pick(exitCodes)): void {
    this.#of(id).exitCode = exitCode;
  }

  exec(life: Life): ContainerExec {
    return (id, _, { signal }) =>
      new Promise((resolve, reject) => {
        const workload = this.#of(id);
        const onAbort = () => {
          workload.answers.push("critical");
          reject(signal.reason as Error);
        };
        signal.addEventListener("abort", onAbort, { once: true });
        const answer = () => {
          if (signal.aborted) return;
          signal.removeEventListener("abort", onAbort);
          const { exitCode } = workload;
          workload.answers.push(statusOf(exitCode));
          if (exitCode !== 2) this.#isWell(id);
          resolve({ exitCode });
        };
        this.#simulation.start(this.#simulation.scheduler.point(life, `probe ${id}`).then(answer));
      });
  }

  status(id: string): CheckStatus {
    return statusOf(this.#of(id).exitCode);
  }

  /** Whether the service has been critical long enough for automatic deregistration. */
  isLongCritical(id: string): boolean {
    const { wellAtMs, rescuedAtMs } = this.#of(id);
    const { nowMs } = this.#machine;
    return nowMs - wellAtMs >= deregisterAfterMs || nowMs - rescuedAtMs < removalMs;
  }

  #isWell(id: string): void {
    const workload = this.#of(id);
    const { nowMs } = this.#machine;
    if (nowMs - workload.wellAtMs >= deregisterAfterMs) workload.rescuedAtMs = nowMs;
    workload.wellAtMs = nowMs;
  }

  /** Returns why the reported status is wrong, if it is. */
  against(id: string, said: CheckStatus): string | undefined {
    const { answers } = this.#of(id);
    if (answers.at(-1) === said || (said === "critical" && answers.length === 0)) return undefined;
    return `it is reported as ${said}; its check returned ${answers.slice(-3).join()}`;
  }

  #of(id: string): Workload {
    const known = this.#all.get(id);
    if (known) return known;
    const made: Workload = { exitCode: 0, answers: [], wellAtMs: never, rescuedAtMs: never };
    this.#all.set(id, made);
    return made;
  }
}

export function definitionOf(id: string, port: number, random: Random): ServiceDefinition {
  return {
    id,
    name: "web",
    port,
    checks: [
      {
        id: `check-${id}`,
        probe: { kind: "exec", container: id, args: ["look"], intervalMs: checkEveryMs },
        ...(random.chance(0.5) ? { deregisterCriticalServiceAfterMs: deregisterAfterMs } : {}),
      },
    ],
  };
}

function statusOf(exitCode: ExitCode): CheckStatus {
  return (["passing", "warning", "critical"] as const)[exitCode];
}
