/**
 * Sends the keep-alives of all leases over one stream to one member, so thousands of agents cost one message each
 * instead of one call.
 *
 * Always holds: each caller gets one result. When the stream is lost, all waiting callers are notified and may retry.
 */
import { create } from "@bufbuild/protobuf";
import type { Clock } from "../../base/clock/index.ts";
import { classify } from "./call-failure.ts";
import { calls } from "./calls.ts";
import type { Cluster } from "./cluster.ts";
import type { Member, OpenCall } from "./member.ts";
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
  #open: Open | undefined;

  constructor(cluster: Cluster, clock: Clock) {
    this.#cluster = cluster;
    this.#clock = clock;
  }

  /** Returns the lease's TTL in seconds, or 0 when it has ended; undefined when the member did not reply in time. */
  async keepAlive(member: Member, lease: bigint, timeoutMs: number): Promise<number | undefined> {
    const open = await this.#streamTo(member, timeoutMs);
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

  close(): void {
    if (this.#open) this.#end(this.#open);
  }

  async #streamTo(member: Member, timeoutMs: number): Promise<Open> {
    if (this.#open?.member === member) return this.#open;
    const metadata = await this.#cluster.metadata(member, timeoutMs);
    // Another caller may have opened the stream in the meantime.
    if (this.#open?.member === member) return this.#open;
    this.close();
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
    this.#open = open;
    return open;
  }

  #end(open: Open): void {
    if (this.#open === open) this.#open = undefined;
    open.stream.cancel();
    const waiting = [...open.waiting.values()].flat();
    open.waiting.clear();
    for (const answer of waiting) answer(undefined);
  }
}
