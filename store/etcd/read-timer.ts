/**
 * Measures the distance to etcd's quorum by the linearizable reads that the store makes anyway. Such a read takes one round
 * trip of the network at the leader, and two at a follower.
 *
 * Always holds: one read is timed at a time, so a stall gives one sample, however many reads it has delayed.
 */
import { isMessage } from "@bufbuild/protobuf";
import type { Clock, RoundTrip } from "../../base/clock/index.ts";
import { RangeRequestSchema } from "./proto/gen/etcd_pb.ts";

export class ReadTimer {
  readonly #clock: Clock;
  readonly #roundTrip: RoundTrip | undefined;
  #isTiming = false;

  constructor(clock: Clock, roundTrip: RoundTrip | undefined) {
    this.#clock = clock;
    this.#roundTrip = roundTrip;
  }

  /** Sends any request, and times it if it is a linearizable read of one key at most. */
  around<Reply>(request: unknown, send: () => Promise<Reply>): Promise<Reply> {
    const isSample =
      !this.#isTiming &&
      isMessage(request, RangeRequestSchema) &&
      !request.serializable &&
      request.limit <= 1n;
    return isSample ? this.#timed(send) : send();
  }

  async #timed<Reply>(send: () => Promise<Reply>): Promise<Reply> {
    const startMs = this.#clock.monotonicMs();
    this.#isTiming = true;
    try {
      const reply = await send();
      this.#roundTrip?.note(this.#clock.monotonicMs() - startMs);
      return reply;
    } finally {
      this.#isTiming = false;
    }
  }
}
