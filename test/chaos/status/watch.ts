/**
 * Records what judge.ts needs: the faults of a lab, the losses that its probes see, and the fabric status of each observer.
 * Probes and requests repeat every second until `stop`.
 */
import type { ApiClient, FabricStatus } from "../../../api/index.ts";
import { messageOf } from "../../../base/errors/index.ts";
import { slackMs } from "../lab/age/age-verdicts.ts";
import type { Effect } from "../lab/faults/inflict.ts";
import { seconds } from "../lab/faults/plan.ts";
import { Pace } from "../lab/pace.ts";
import type { Verdict } from "../lab/verdicts.ts";
import { nowMs, wait } from "../lab/wait.ts";
import {
  type Answer,
  type Expectation,
  type Fault,
  isNamed,
  judgeStatus,
  type Loss,
  type Probe,
  promisedMs,
} from "./judge.ts";

const everyMs = 1000;
export const statusTimeoutMs = 10_000;
/** Answers that must have been due to name a fault before it ends. */
const answersMin = 4;
/** Time for a fault to cause a loss. */
const lossMaxMs = 20_000;
/** WireGuard is the slowest to recover. */
const healingMaxMs = 120_000;

export interface LiveProbe extends Probe {
  works(): Promise<boolean>;
}

/** A fault that lasts until the status was judged. */
export interface Outage extends Expectation, Effect {
  /** It loses nothing for 15 s, so only its healing is judged. */
  readonly isHarmless?: true;
  /** Probes that run only during this outage. */
  readonly probes?: readonly LiveProbe[];
}

export interface StatusResult {
  /** Titles of the faults that the status had to name. */
  readonly outages: readonly string[];
  readonly verdicts: readonly Verdict[];
}

export class StatusWatch {
  readonly #history = { faults: [] as Fault[], losses: [] as Loss[], answers: [] as Answer[] };
  readonly #pace = new Pace();
  readonly #loops: Promise<void>[] = [];
  /** The start of each running probe's last attempt that passed. */
  readonly #passedMs = new Map<Probe, number | undefined>();
  readonly #observers: readonly string[];
  readonly #unjudged: string[] = [];
  readonly #log: (line: string) => void;
  #isStopped = false;

  constructor(observers: Readonly<Record<string, ApiClient>>, log: (line: string) => void) {
    this.#observers = Object.keys(observers);
    this.#log = log;
    for (const [observer, api] of Object.entries(observers))
      this.#repeat(
        () => true,
        () => this.#ask(observer, api),
      );
  }

  /** Starts the probes. Returns a function that stops them. */
  probe(...probes: readonly LiveProbe[]): () => void {
    for (const probe of probes) {
      let loss: Loss | undefined;
      this.#passedMs.set(probe, undefined);
      const attempt = async () => {
        const startMs = nowMs();
        const works = await probe.works().catch(() => false);
        if (works && this.#passedMs.has(probe)) this.#passedMs.set(probe, startMs);
        if (works) loss = undefined;
        else if (loss) loss.untilMs = startMs;
        else {
          loss = { probe, fromMs: startMs, untilMs: startMs };
          this.#history.losses.push(loss);
        }
      };
      this.#repeat(() => this.#passedMs.has(probe), attempt);
    }
    return () => {
      for (const probe of probes) this.#passedMs.delete(probe);
    };
  }

  /** Returns the same effect, whose times are recorded. */
  recorded(effect: Effect, expected: Expectation): Effect {
    let fault: Fault | undefined;
    return {
      begin: async (draw) => {
        fault = { expected, beginMs: nowMs(), begunMs: Infinity, endMs: Infinity, overMs: Infinity };
        this.#history.faults.push(fault);
        await effect.begin(draw);
        fault.begunMs = nowMs();
      },
      end: async () => {
        if (!fault) return;
        fault.endMs = nowMs();
        await effect.end();
        fault.overMs = nowMs();
      },
    };
  }

  /** Records the time in which the lab builds its fabric, which may have any problem until it works. */
  async settingUp(entails: Expectation["entails"], work: () => Promise<void>): Promise<void> {
    const expected = { title: "setup", causes: () => [], entails };
    const effect = this.recorded({ begin: work, end: () => this.#probesPass() }, expected);
    await effect.begin(0);
    await effect.end();
    await this.#statusRecovers();
  }

  /** Injects the outages together, ends them when each was judged, and waits until the fabric and its status recover. */
  async during(outages: readonly Outage[], draw = 0): Promise<void> {
    this.#log(`outage: ${outages.map(({ title }) => title).join(", ")}`);
    const beginMs = nowMs();
    const effects = outages.map((outage) => this.recorded(outage, outage));
    for (const effect of effects) await effect.begin(draw);
    const stop = this.probe(...outages.flatMap(({ probes = [] }) => probes));
    const unjudged = () => {
      const counts = [...judgeStatus(this.#since(beginMs)).outages];
      const isJudged = (outage: Outage) =>
        counts.some(([{ expected }, count]) => expected === outage && count >= answersMin);
      return outages.filter((outage) => !outage.isHarmless && !isJudged(outage));
    };
    await this.#until(() => unjudged().length === 0, lossMaxMs + this.#boundMs);
    this.#unjudged.push(...unjudged().map(({ title }) => `${title}: no loss of its own lasted long enough`));
    const endMs = nowMs();
    await Promise.all(effects.map(async (effect) => effect.end()));
    await this.#probesPass();
    const healedMs = nowMs();
    stop();
    await this.#statusRecovers();
    const named = outages.map((outage) => `${outage.title} ${this.#namedAfter(outage)}`);
    this.#log(`  named after: ${named.join(", ")}`);
    this.#log(
      `  probes pass ${seconds(healedMs - endMs)} after the end, ok ${seconds(nowMs() - healedMs)} later`,
    );
  }

  /** Waits for answers that must be ok, and judges all. `distantMsAt`: the time by which distance has lengthened a timeout. */
  async finish(distantMsAt = (_atMs: number) => 0): Promise<StatusResult> {
    await this.#probesPass();
    const calmMs = nowMs();
    await this.#until(
      () => this.#latest.every((last) => last && last.askedMs > calmMs + last.boundMs),
      healingMaxMs,
    );
    await this.stop();
    const answers = this.#history.answers.map((each) => ({
      ...each,
      boundMs: each.boundMs + distantMsAt(each.askedMs),
    }));
    const { outages, verdicts } = judgeStatus({ ...this.#history, answers });
    return {
      outages: [...outages.keys()].map(({ expected }) => expected.title),
      verdicts: [...verdicts, { holds: "each outage was judged, and healed", against: this.#unjudged }],
    };
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#pace.stop();
    await Promise.all(this.#loops);
  }

  get #boundMs(): number {
    return promisedMs + slackMs * this.#pace.slownessAt(nowMs());
  }

  get #latest(): readonly (Answer | undefined)[] {
    return this.#observers.map((name) => this.#history.answers.findLast(({ observer }) => observer === name));
  }

  #since(fromMs: number) {
    return { ...this.#history, answers: this.#history.answers.filter(({ askedMs }) => askedMs >= fromMs) };
  }

  /** Returns the time from the fault to the first answer with the cause of one of its losses. */
  #namedAfter(outage: Outage): string {
    const { faults, losses } = this.#history;
    const { beginMs = 0, begunMs = 0 } = faults.findLast(({ expected }) => expected === outage) ?? {};
    const causes = losses
      .filter(({ untilMs }) => untilMs > begunMs)
      .flatMap(({ probe }) => outage.causes(probe));
    const first = this.#since(beginMs).answers.find(
      ({ observer, problems }) =>
        !outage.isolates?.includes(observer) &&
        problems.some((problem) => causes.some((cause) => isNamed(cause, problem))),
    );
    return first ? seconds(Math.max(0, first.answeredMs - begunMs)) : "never";
  }

  async #probesPass(): Promise<void> {
    const fromMs = nowMs();
    const lost = () => [...this.#passedMs].filter(([, passedMs = 0]) => passedMs < fromMs);
    await this.#until(() => lost().length === 0, healingMaxMs);
    this.#unjudged.push(...lost().map(([{ kind, ends }]) => `${kind} (${ends.join(", ")}) did not return`));
  }

  /** Returns when all observers say ok, or when the judge has seen that they do not. */
  async #statusRecovers(): Promise<void> {
    const fromMs = nowMs();
    const isOver = (last: Answer | undefined) =>
      last && last.askedMs > fromMs && (last.state === "ok" || last.askedMs > fromMs + last.boundMs);
    await this.#until(() => this.#latest.every(isOver), healingMaxMs);
  }

  async #until(isMet: () => boolean, maxMs: number): Promise<void> {
    for (const endMs = nowMs() + maxMs; !isMet() && nowMs() < endMs;) await wait(everyMs / 2);
  }

  async #ask(observer: string, api: ApiClient): Promise<void> {
    const askedMs = nowMs();
    const found = await api.json<FabricStatus>("GET", "/v1/heddle/status/fabric").then(
      ({ state, problems }) => ({ state, problems }),
      (error: unknown) => ({ state: "none" as const, problems: [], error: messageOf(error) }),
    );
    this.#history.answers.push({ observer, askedMs, answeredMs: nowMs(), boundMs: this.#boundMs, ...found });
  }

  #repeat(isWanted: () => boolean, work: () => Promise<void>): void {
    const loop = async () => {
      while (!this.#isStopped && isWanted()) await Promise.all([work(), wait(everyMs)]);
    };
    this.#loops.push(loop());
  }
}
