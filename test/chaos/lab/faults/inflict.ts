/**
 * Executes a fault plan and records when each fault was active. On a busy machine, faults start later and
 * last longer than planned.
 */
import { nowMs, wait } from "../wait.ts";
import { type Fault, type FaultKind, type Plan, seconds } from "./plan.ts";
import { groupOf } from "./target-list.ts";

/** Injects one kind of fault into one target. `end` undoes `begin`, whatever its outcome. */
export interface Effect {
  /** @param draw random bits for the fault's parameters, determined by the seed */
  begin(draw: number): Promise<void> | void;
  end(): Promise<void> | void;
}

export type Effects = Readonly<Partial<Record<FaultKind, Effect>>>;

/** Effects by target name. */
export type Targets = ReadonlyMap<string, Effects>;

/**
 * Wall times: the fault was fully active at `begunMs`; its removal started at `endMs` and finished at
 * `overMs`.
 */
export interface InjectedFault {
  readonly fault: Fault;
  readonly beginMs: number;
  readonly begunMs: number;
  endMs: number;
  overMs: number;
}

export interface CalmPeriod {
  readonly fromMs: number;
  readonly untilMs: number;
}

export interface Inflicted {
  readonly injected: readonly InjectedFault[];
  /** Periods in which no fault was active or being removed. */
  readonly calms: readonly CalmPeriod[];
}

type Step = { readonly atMs: number; readonly fault?: Fault; readonly calmMs?: number };

/**
 * Resolves when all faults are removed. A fault-free period starts when the preceding fault is over and keeps
 * its planned length.
 */
export async function inflict(plan: Plan, targets: Targets, log: (line: string) => void): Promise<Inflicted> {
  const steps: readonly Step[] = [
    ...plan.faults.map((fault) => ({ atMs: fault.atMs, fault })),
    ...plan.calms.map(({ atMs, lastsMs }) => ({ atMs, calmMs: lastsMs })),
  ].toSorted((a, b) => a.atMs - b.atMs);
  const standing = new Map<string, Promise<void>>();
  const injected: InjectedFault[] = [];
  const calms: CalmPeriod[] = [];
  let startMs = nowMs();
  for (const { atMs, fault, calmMs } of steps) {
    await wait(startMs + atMs - nowMs());
    if (calmMs !== undefined) {
      await Promise.all(standing.values());
      const fromMs = nowMs();
      log(`${seconds(atMs)}: calm for ${seconds(calmMs)}`);
      await wait(calmMs);
      calms.push({ fromMs, untilMs: nowMs() });
      startMs = nowMs() - atMs - calmMs;
    }
    if (!fault) continue;
    const effect = targets.get(fault.target)?.[fault.kind];
    if (!effect) throw new Error(`target ${fault.target} does not support the fault ${fault.kind}`);
    // On a busy machine, the previous fault may still be active.
    await standing.get(groupOf(fault.target));
    log(`${seconds(atMs)}: ${fault.kind} ${fault.target} for ${seconds(fault.lastsMs)}`);
    const beginMs = nowMs();
    await effect.begin(fault.draw);
    const record: InjectedFault = { fault, beginMs, begunMs: nowMs(), endMs: Infinity, overMs: Infinity };
    injected.push(record);
    const end = async () => {
      await wait(fault.lastsMs);
      record.endMs = nowMs();
      await effect.end();
      record.overMs = nowMs();
    };
    standing.set(groupOf(fault.target), end());
  }
  await Promise.all(standing.values());
  return { injected, calms };
}
