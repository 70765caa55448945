/**
 * The writes that wait for etcd's reply. A follower forwards a write to its leader, and says nothing if that leader is lost
 * with it. The next leader commits such a write with its first entry or not at all, so the wait ends soon after a later term.
 *
 * Always holds: the outcome of a write that ends here is unknown. Nothing is sent again.
 */
import type { Clock, Timer } from "../../base/clock/index.ts";
import { statusCode } from "../../base/grpc/index.ts";
import { CallFailure } from "./call-failure.ts";
import type { EtcdLimits } from "./limits.ts";

interface SentWrite {
  readonly reject: (failure: CallFailure) => void;
  timer?: Timer;
}

export class SentWrites {
  readonly #clock: Clock;
  readonly #limits: Pick<EtcdLimits, "afterElectionMs">;
  readonly #waiting = new Set<SentWrite>();

  constructor(clock: Clock, limits: Pick<EtcdLimits, "afterElectionMs">) {
    this.#clock = clock;
    this.#limits = limits;
  }

  /** Settles as `reply` does, or rejects with a CallFailure after an election. */
  async waitFor<Reply>(reply: Promise<Reply>): Promise<Reply> {
    const { promise: ended, reject } = Promise.withResolvers<never>();
    const write: SentWrite = { reject };
    this.#waiting.add(write);
    try {
      return await Promise.race([reply, ended]);
    } finally {
      this.#waiting.delete(write);
      write.timer?.cancel();
    }
  }

  /** A linearizable reply has had a later term than all before it. */
  noteElection(): void {
    for (const write of this.#waiting)
      write.timer ??= this.#clock.setTimer(this.#limits.afterElectionMs, () =>
        write.reject(new CallFailure(statusCode.unavailable, "etcd has elected another leader meanwhile")),
      );
  }
}
