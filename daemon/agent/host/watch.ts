/**
 * The agent's checks of its own host: at startup, periodically, and when a status is requested. Each problem is logged
 * when it appears. One run takes about 0.1 s of CPU time, in separate programs.
 */
import { type ComponentStatus, statusRow } from "../../../api/index.ts";
import { type Clock, type Timer, waitAtMost } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { type Advice, traitsOf, wordsOf } from "../../../base/problems/index.ts";
import { type CheckReport, type HostUses, type HostView, inspect } from "../../../host/index.ts";
import type { Log } from "../../process/log.ts";
import type { StatusReason } from "../../process/part.ts";
import { hostWatchLimits } from "./limits.ts";

const lostProbes = "host-container-probes";

export interface HostWatchOptions {
  readonly host: HostView;
  readonly uses: () => HostUses;
  readonly onChecked?: (reports: readonly CheckReport[]) => void;
  readonly clock: Clock;
  readonly log: Log;
}

export class HostWatch {
  readonly #options: HostWatchOptions;
  #reports: readonly CheckReport[] = [];
  #polledAtMs: number | undefined;
  #polling: Promise<void> | undefined;
  #known = new Set<string>();
  #timer: Timer | undefined;
  /** Runs while the probes may be older than the last fix. */
  #afterFix: Timer | undefined;
  #isStopped = false;

  constructor(options: HostWatchOptions) {
    this.#options = options;
  }

  /** Checks the host soon, and then every `hostPollMs`. */
  start(): void {
    this.#schedulePoll(hostWatchLimits.hostFirstPollMs);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#afterFix?.cancel();
  }

  /** Returns a recent status. A report waits for no checks, and starts them only to notice the end of a problem. */
  async status(reason: StatusReason = "request"): Promise<ComponentStatus> {
    const { clock } = this.#options;
    const { hostPollAgeMs, hostPollWaitMs } = hostWatchLimits;
    const ageMs = clock.monotonicMs() - (this.#polledAtMs ?? Number.NEGATIVE_INFINITY);
    const isOld = ageMs > hostPollAgeMs;
    const hasProblem = this.#known.size > 0;
    if (reason === "report" && isOld && hasProblem) detach("check the host", this.poll());
    // A known problem may have just been fixed.
    if (reason === "request" && (isOld || hasProblem)) await waitAtMost(clock, hostPollWaitMs, this.poll());
    const problems = this.#reports.flatMap((report) => report.problems);
    const [first] = problems;
    const details = {
      // A released field.
      obstacles: problems.map(wordsOf).map(({ summary, fix: cure }) => ({ summary, cure })),
      unknown: this.#reports.flatMap(({ name: check, reason }) => (reason ? [{ check, reason }] : [])),
      uses: this.#uses(),
    };
    // The fixes are long command lines, which `heddle status` prints above its table.
    if (first)
      return {
        ...statusRow("host", problems, { details }),
        summary: summaryOf(wordsOf(first), problems.length),
      };
    return this.#polledAtMs === undefined
      ? { name: "host", state: "starting", summary: "not checked yet", details }
      : { name: "host", state: "ok", summary: "nothing is in the way", details };
  }

  #schedulePoll(delayMs: number): void {
    if (this.#isStopped) return;
    this.#timer = this.#options.clock.setTimer(delayMs, () => {
      detach(
        "check the host",
        this.poll().then(() => this.#schedulePoll(hostWatchLimits.hostPollMs)),
      );
    });
  }

  /** Runs the checks, one run at a time. Never rejects. */
  poll(): Promise<void> {
    this.#polling ??= this.#inspect().finally(() => {
      this.#polling = undefined;
    });
    return this.#polling;
  }

  /** The same, but a run that has already read the host does not count. */
  async pollAgain(): Promise<void> {
    await this.#polling;
    await this.poll();
  }

  async #inspect(): Promise<void> {
    const { host, clock, log } = this.#options;
    const hadCause = explainsLoss(this.#reports);
    this.#reports = await inspect(host, this.#uses());
    if (hadCause && !explainsLoss(this.#reports) && !this.#afterFix) this.#ignoreOldProbes();
    this.#polledAtMs = clock.monotonicMs();
    const problems = this.#reports.flatMap(({ name, problems: found }) =>
      found.map(wordsOf).map((problem) => ({ key: `${name} ${problem.fix}`, problem })),
    );
    for (const { key, problem } of problems)
      if (!this.#known.has(key)) log.warn({ cure: problem.fix }, `host: ${problem.summary}`);
    this.#known = new Set(problems.map(({ key }) => key));
    if (!this.#isStopped) this.#options.onChecked?.(this.#reports);
  }

  /** The checks see a fix at once, and the probes only later. Until then, their loss is not one with an unknown cause. */
  #ignoreOldProbes(): void {
    this.#reports = this.#reports.filter(({ problems }) => problems[0]?.code !== lostProbes);
    if (this.#isStopped) return;
    this.#afterFix = this.#options.clock.setTimer(hostWatchLimits.oldProbesMs, () => {
      this.#afterFix = undefined;
      detach("check the host", this.pollAgain());
    });
  }

  /** `heddle doctor` judges the same facts. */
  #uses(): HostUses {
    const { probes, ...uses } = this.#options.uses();
    return { ...uses, ...(probes && !this.#afterFix && { probes }) };
  }
}

function explainsLoss(reports: readonly CheckReport[]): boolean {
  const causes = traitsOf(lostProbes).explainedBy;
  return reports.some(({ problems }) => problems.some(({ code }) => causes?.includes(code)));
}

function summaryOf({ summary }: Advice, count: number): string {
  return count === 1 ? summary : `${count} problems, first: ${summary}`;
}
