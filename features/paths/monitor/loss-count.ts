/**
 * Decides whether a path that still answers loses a large share of its packets. Pure.
 *
 * After a missed probe the path gets a burst of small probes per interval. Their log-likelihood ratio for "half are lost"
 * against "a fifth are lost" is summed (Wald's sequential test), until it passes `alarmScore` or returns to zero. A burst
 * without any answer says nothing, because short interruptions are normal and long ones are called silence.
 */
const lostScore = Math.log(0.5 / 0.2);
const answeredScore = Math.log(0.5 / 0.8);
/**
 * Score at which the alarm begins. A path that loses half of its packets reaches it after about 60 probes. A path that
 * loses a fifth reaches it in only one of e^14 counts.
 */
const alarmScore = 14;
/** Maximum score of one burst, so that an alarm needs at least three bursts. */
const burstScoreMax = 6;
/** Maximum of the sum, so that the alarm ends soon after the path is repaired. */
const scoreMax = 20;

export interface Loss {
  /** Rounded to tens, and fixed when the alarm begins. */
  readonly lossPercent: number;
  readonly sinceMs: number;
}

export class LossCount {
  #score = 0;
  #sent = 0;
  #answered = 0;
  #total = { sent: 0, lost: 0, sinceMs: 0 };
  #loss: Loss | undefined;

  /** True until the bursts have shown that the path is good. */
  get isCounting(): boolean {
    return this.#score > 0;
  }

  get loss(): Loss | undefined {
    return this.#loss;
  }

  begin(probes: number): void {
    this.#sent = probes;
    this.#answered = 0;
  }

  answered(): void {
    this.#answered++;
  }

  end(beganAtMs: number): void {
    const sent = this.#sent;
    const answered = Math.min(sent, this.#answered);
    this.#sent = 0;
    if (answered === 0) return;
    if (!this.isCounting) this.#total = { sent: 0, lost: 0, sinceMs: beganAtMs };
    const total = this.#total;
    total.sent += sent;
    total.lost += sent - answered;
    const burst = Math.min(burstScoreMax, (sent - answered) * lostScore + answered * answeredScore);
    this.#score = Math.max(0, Math.min(scoreMax, this.#score + burst));
    if (!this.isCounting) this.#loss = undefined;
    else if (this.#score >= alarmScore)
      this.#loss ??= { lossPercent: Math.round((10 * total.lost) / total.sent) * 10, sinceMs: total.sinceMs };
  }
}
