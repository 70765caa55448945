/** Continuous pings from a container, to show that a change loses no packet, or lets none through. */
import { type Background, waitFor } from "./command.ts";
import type { Container } from "./container.ts";

export class PingStream {
  readonly name: string;
  readonly #ping: Background;

  constructor(name: string, from: Pick<Container, "start">, address: string) {
    this.name = name;
    this.#ping = from.start(["ping", "-n", "-i", "0.05", address]);
  }

  /** Sequence numbers of the replies so far. */
  get replies(): readonly number[] {
    return [...this.#ping.stdout.matchAll(/bytes from .* icmp_seq=(\d+) ttl/g)].map(([, number]) =>
      Number(number),
    );
  }

  /** Number of the requests after the first reply that got none, although a later one did. */
  get lost(): number {
    const replies = new Set(this.replies);
    return replies.size === 0 ? 0 : Math.max(...replies) - Math.min(...replies) + 1 - replies.size;
  }

  /** Resolves after ten more replies. */
  async flows(): Promise<void> {
    const { length } = this.replies;
    await waitFor(`replies in ${this.name}`, () => this.replies.length >= length + 10);
  }

  stop(): Promise<void> {
    return this.#ping.killHard();
  }
}
