/**
 * Sends the keep-alives of all leases over a few streams to one member, so thousands of agents cost one message each
 * instead of one call.
 *
 * etcd answers the messages of a stream one after the other, and a follower asks the leader for each. At 250 ms a stream
 * therefore renews four leases per second at most. grpc-js also sends only one message per stream and turn of the event loop.
 * Further streams are therefore opened while all are busy.
 *
 * Always holds: each caller gets one result. When a stream is lost, its waiting callers are notified and may retry.
 */
import { create } from "@bufbuild/protobuf";
import type { Clock } from "../../base/clock/index.ts";
import { classify } from "./call-failure.ts";
import { calls, type Metadata, type OpenCall } from "./calls.ts";
import type { Cluster } from "./cluster.ts";
import type { Member } from "./member.ts";
import { type LeaseKeepAliveRequest, LeaseKeepAliveRequestSchema } from "./proto/gen/etcd_pb.ts";

type Answer = (ttlSeconds: number | undefined) => void;

interface Open {
  readonly member: Member;
  readonly stream: OpenCall<LeaseKeepAliveRequest>;
  readonly waiting: Map<bigint, Answer[]>;
}

export class LeaseStream {
  readonly #cluster: Cluster;
  readonly #clock: Clock;
  readonly #streamsMax: number;
  /** All lead to one member. */
  #open: readonly Open[] = [];

  constructor(cluster: Cluster, clock: Clock, streamsMax = 1) {
    this.#streamsMax = streamsMax;
    this.#cluster = cluster;
    this.#clock = clock;
  }

  /** Returns the lease's TTL in seconds, or 0 when it has ended; undefined when the member did not reply in time. */
  async keepAlive(member: Member, lease: bigint, timeoutMs: number): Promise<number | undefined> {
    let open = this.#leastBusy(member);
    if (!open) {
      const metadata = await this.#cluster.metadata(member, timeoutMs);
      // Another caller may have opened a stream in the meantime.
      open = this.#leastBusy(member) ?? this.#begin(member, metadata);
    }
    return this.#send(open, lease, timeoutMs);
  }

  close(): void {
    for (const open of this.#open) this.#end(open);
  }

  #send(open: Open, lease: bigint, timeoutMs: number): Promise<number | undefined> {
    return new Promise((resolve) => {
      const timer = this.#clock.setTimer(timeoutMs, () => this.#end(open));
      const answer: Answer = (ttlSeconds) => {
        timer.cancel();
        resolve(ttlSeconds);
      };
      const others = open.waiting.get(lease);
      if (others) others.push(answer);
      else open.waiting.set(lease, [answer]);
      open.stream.write(create(LeaseKeepAliveRequestSchema, { id: lease }));
    });
  }

  /** Returns undefined if a further stream should be opened. */
  #leastBusy(member: Member): Open | undefined {
    if (this.#open[0]?.member !== member) return undefined;
    const open = this.#open.reduce((best, each) => (each.waiting.size < best.waiting.size ? each : best));
    return open.waiting.size === 0 || this.#open.length >= this.#streamsMax ? open : undefined;
  }

  #begin(member: Member, metadata: Metadata): Open {
    if (this.#open[0]?.member !== member) this.close();
    const waiting = new Map<bigint, Answer[]>();
    const stream = member.stream(calls.leaseKeepAlive, metadata, {
      reply: ({ id, ttl }) => {
        const [first, ...others] = waiting.get(id) ?? [];
        if (others.length > 0) waiting.set(id, others);
        else waiting.delete(id);
        first?.(Number(ttl));
      },
      ended: (failure) => {
        if (failure && classify(failure, "keep leases alive").kind === "token") this.#cluster.forgetToken();
        this.#end(open);
      },
    });
    const open: Open = { member, stream, waiting };
    this.#open = [...this.#open, open];
    return open;
  }

  #end(open: Open): void {
    this.#open = this.#open.filter((other) => other !== open);
    open.stream.cancel();
    const waiting = [...open.waiting.values()].flat();
    open.waiting.clear();
    for (const answer of waiting) answer(undefined);
  }
}
