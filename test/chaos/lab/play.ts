/**
 * One run: injects faults under container, key, lock and DNS load, then lets the fabric recover and judges
 * it. Outages without load follow, for the verdict on the status.
 */
import { seeded } from "../../fuzz/mutate.ts";
import { waitFor } from "../../lab/command.ts";
import type { StatusWatch } from "../status/watch.ts";
import { ageVerdicts, aliveMs, freshAgainMs, reservingLeaseMs, slackMs } from "./age/age-verdicts.ts";
import { History, isFresh } from "./age/ages.ts";
import { Askers } from "./age/askers.ts";
import { Beacon } from "./age/beacon.ts";
import { Containers } from "./containers.ts";
import { type Inflicted, type InjectedFault, inflict } from "./faults/inflict.ts";
import { allKinds, type FaultKind, planFaults, seconds } from "./faults/plan.ts";
import { faultTargets } from "./faults/target-list.ts";
import { targetsOf } from "./faults/targets.ts";
import { weatherBy } from "./faults/weather.ts";
import { Keys, type Outcome, Tally } from "./keys.ts";
import { Locks } from "./locks.ts";
import { Pace } from "./pace.ts";
import { quorumVerdicts } from "./quorum-verdict.ts";
import { Rig } from "./rig.ts";
import { playOutages } from "./status/outages.ts";
import { recordedTargets, watchRig } from "./status/rig-watch.ts";
import {
  addressVerdicts,
  epochs,
  keyVerdicts,
  leakVerdict,
  lockVerdict,
  namespaces,
  nodeLeaseVerdict,
  type Verdict,
} from "./verdicts.ts";
import { nowMs } from "./wait.ts";

export interface ChaosOptions {
  readonly seed: number;
  readonly durationMs: number;
  /** Defaults to all kinds. A subset produces a different plan. */
  readonly kinds?: readonly FaultKind[];
  /** Rounds of status/outages.ts. */
  readonly rounds: number;
  readonly log?: (line: string) => void;
}

export interface ChaosResult {
  readonly seed: number;
  readonly durationMs: number;
  /** The mechanism that degraded links. */
  readonly weather: string;
  /** Count per fault, with keys such as `kill h`. */
  readonly faults: Readonly<Record<string, number>>;
  /** Faults that lost packets, names or redundancy for so long that the status had to name them. */
  readonly outages: readonly string[];
  readonly containers: Containers["counts"];
  /** Containers whose host lost its disk. */
  readonly ghosts: number;
  readonly operations: Readonly<Record<string, Readonly<Record<Outcome, number>>>>;
  /** Transactions that were seen to have written several keys. */
  readonly writeGroups: number;
  /** Slowdown factor relative to an idle machine. */
  readonly slowness: number;
  /** Time from the last fault until every agent's answers were fresh. */
  readonly freshAgainMs: number;
  readonly verdicts: readonly TimedVerdict[];
  /** Tails of the processes' standard error, if a verdict failed. */
  readonly logs: string | undefined;
}

export interface TimedVerdict extends Verdict {
  /** Time taken by the group that this verdict belongs to. */
  readonly tookMs: number;
}

/** Containers per host. */
const slots = 2;
/** Registers and locks that are in use at the same time. */
const registers = 4;
const locks = 2;
const operationTimeoutMs = 4000;
const healMs = 60_000;

export async function playChaos({
  seed,
  durationMs,
  kinds = allKinds,
  rounds,
  log = () => undefined,
}: ChaosOptions): Promise<ChaosResult> {
  const rig = await Rig.open();
  const askers = new Askers(rig);
  const pace = new Pace();
  let watch: StatusWatch | undefined;
  try {
    const means = weatherBy(rig.lab.path("core"));
    log(`the fabric is ready; links are degraded by ${means}`);
    const targets = targetsOf(rig, means);
    watch = await watchRig(rig, log);
    // Each workload has its own random sequence, so its speed does not affect the others.
    const plan = planFaults(seeded(seed), faultTargets, durationMs, kinds);
    const initialEpochs = await epochs(rig);
    const wiped = new Set<string>();
    rig.onWiped(({ name }) => wiped.add(name));
    const tally = new Tally();
    const containers = new Containers(rig);
    const keys = new Keys(tally, registers);
    const locking = new Locks(tally, locks);
    const beacon = new Beacon(rig.servers.map(({ httpPort }) => httpPort));
    const shining = beacon.shine();
    askers.start();
    const clients = rig.hosts.flatMap((host, index) => {
      const api = rig.api(host, operationTimeoutMs);
      return [keys.client(api, seeded(seed + 100 + index)), locking.client(api, seeded(seed + 200 + index))];
    });
    const churn = containers.churn(seeded(seed + 300), slots);
    const injecting = inflict(plan, recordedTargets(rig, targets, watch), log).then(async (inflicted) => {
      log("all faults are over");
      const fresh = await freshAgain(rig, askers, beacon, inflicted.injected, pace);
      log(`every answer is fresh after ${fresh.tookMs} ms`);
      for (const part of [containers, keys, locking]) part.end();
      return { inflicted, fresh };
    });
    const [{ inflicted, fresh }] = await Promise.all([injecting, churn, ...clients]);
    beacon.end();
    await Promise.all([shining, askers.stop()]);
    await rig.healthy(healMs);
    log("everything answers again");
    await keys.formGroup(rig.api(rig.firstHost));
    const before = namespaces();
    const { slowness } = pace;
    const slackAtMs = (atMs: number) => slackMs * pace.slownessAt(atMs);
    log(`work took ${slowness.toFixed(1)} times as long as on an idle machine`);
    const judged = new Judged(log);
    await judged.by("keys", () => keyVerdicts(keys, rig.api(rig.firstHost)));
    await judged.by("locks", () => [lockVerdict(locking)]);
    await judged.by("quorum", () =>
      quorumVerdicts(inflicted.injected, tally.attempts, askers.observed, slackAtMs),
    );
    const names = rig.hosts.map(({ name }) => name);
    await judged.by("age", () => [
      ...ageVerdicts(askers.observed, beacon.writings, inflicted, names, slackAtMs),
      fresh.verdict,
    ]);
    await judged.by("addresses", () => addressVerdicts(containers, rig));
    await judged.by("node leases", async () => [await nodeLeaseVerdict(rig, initialEpochs, wiped)]);
    await judged.by("leaks", async () => {
      await containers.deleteAll(healMs);
      return [await leakVerdict(rig, before)];
    });
    await playOutages(rig, targets, watch, { seed, count: rounds });
    const { outages, verdicts } = await watch.finish((atMs) =>
      Math.max(0, reservedMs(rig, inflicted.injected, atMs) - aliveMs),
    );
    await judged.by("status", () => verdicts);
    await judged.by("processes", () => [{ holds: "no process exited unexpectedly", against: rig.ended }]);
    const broken = judged.verdicts.some(({ against }) => against.length > 0);
    return {
      seed,
      durationMs,
      weather: means,
      faults: countFaults(inflicted),
      outages,
      containers: containers.counts,
      ghosts: containers.ghosts,
      operations: tally.counts,
      writeGroups: keys.groups.size,
      slowness,
      freshAgainMs: fresh.tookMs,
      verdicts: judged.verdicts,
      logs: broken ? rig.logs() : undefined,
    };
  } catch (cause) {
    throw new Error(`seed ${seed}\n${rig.logs()}`, { cause });
  } finally {
    pace.stop();
    await Promise.all([askers.stop(), watch?.stop()]);
    await rig.dispose();
  }
}

class Judged {
  readonly verdicts: TimedVerdict[] = [];
  readonly #log: (line: string) => void;

  constructor(log: (line: string) => void) {
    this.#log = log;
  }

  async by(group: string, judge: () => Promise<readonly Verdict[]> | readonly Verdict[]): Promise<void> {
    const fromMs = nowMs();
    const verdicts = await judge();
    const tookMs = Math.round(nowMs() - fromMs);
    this.#log(`${group} judged in ${tookMs} ms`);
    this.verdicts.push(...verdicts.map((verdict) => ({ ...verdict, tookMs })));
  }
}

/** Waits until every agent's latest DNS and HTTP answers are fresh. */
async function freshAgain(
  rig: Rig,
  { observed }: Askers,
  { writings }: Beacon,
  injected: readonly InjectedFault[],
  pace: Pace,
): Promise<{ readonly tookMs: number; readonly verdict: Verdict }> {
  const overMs = nowMs();
  let old: readonly string[] = [];
  const look = () => {
    const history = new History(writings);
    const ageMaxMs = slackMs * pace.slownessAt(nowMs());
    old = rig.hosts.flatMap(({ name }) =>
      (["DNS", "HTTP"] as const).flatMap((by) => {
        const last = observed.findLast(
          (each) => each.host === name && each.by === by && each.askedMs >= overMs,
        );
        return last && isFresh(last, history, ageMaxMs) ? [] : [`${name}: ${by}: ${JSON.stringify(last)}`];
      }),
    );
    return old.length === 0 || undefined;
  };
  const boundMs = freshAgainMs + slackMs * pace.slownessAt(overMs) + reservedMs(rig, injected, overMs);
  const holds = `every agent's answers are fresh ${seconds(boundMs)} after the last fault`;
  await waitFor(holds, look, boundMs).catch(() => undefined);
  return { tookMs: Math.round(nowMs() - overMs), verdict: { holds, against: old } };
}

function reservedMs({ hosts }: Rig, injected: readonly InjectedFault[], atMs: number): number {
  return Math.max(...hosts.map(({ name }) => reservingLeaseMs(name, injected, atMs)));
}

function countFaults({ injected }: Inflicted): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const kind of allKinds)
    for (const { fault } of injected.filter((each) => each.fault.kind === kind)) {
      const name = `${kind} ${fault.target.replace(/\d/, "")}`;
      counts[name] = (counts[name] ?? 0) + 1;
    }
  return counts;
}
