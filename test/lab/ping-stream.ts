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
    return this.missing.length;
  }

  /** Their sequence numbers, which tell one outage from scattered losses. */
  get missing(): readonly number[] {
    const replies = this.replies.toSorted((a, b) => a - b);
    return replies.flatMap((number, at) =>
      Array.from({ length: (replies[at + 1] ?? number) - number - 1 }, (_, gap) => number + gap + 1),
    );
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
