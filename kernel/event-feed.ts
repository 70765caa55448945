/**
 * One subscriber's queue of changes. It holds at most one set of topics, `entriesMax` entries and links, and one overrun mark
 * between two reads, so a slow reader costs nothing. A burst is yielded `burstMs` after its first change: a veth pair causes about
 * ten notifications, and each yield costs its reader a dump.
 */
import type { Clock } from "../base/clock/index.ts";
import type { EntryChange, KernelEvent, KernelTopic, LinkTopic } from "./kernel.ts";

/** Time to collect changes before they are yielded. */
export const burstMs = 5;
/** Maximum number of entries, and of links, that an event contains. */
const entriesMax = 64;

export class EventFeed {
  readonly #topics: ReadonlySet<KernelTopic>;
  readonly #changed = new Set<KernelTopic>();
  readonly #unlisted = new Set<KernelTopic>();
  readonly #entries: EntryChange[] = [];
  #links = new Map<number, LinkTopic>();
  #overrun = false;
  #wake: (() => void) | undefined;
  readonly #clock: Clock;

  constructor(topics: readonly KernelTopic[], clock: Clock) {
    this.#topics = new Set(topics);
    this.#clock = clock;
  }

  /** `read` returns the changed entry. It is not called when the event is full, as during a large change. */
  change(topic: KernelTopic, read?: () => EntryChange | undefined): void {
    if (!this.#topics.has(topic)) return;
    this.#changed.add(topic);
    const entry = this.#entries.length < entriesMax ? read?.() : undefined;
    if (entry) this.#entries.push(entry);
    else this.#unlisted.add(topic);
    this.#wake?.();
  }

  changeLink(topic: LinkTopic, index: number): void {
    if (!this.#topics.has(topic)) return;
    this.#changed.add(topic);
    if (this.#links.size >= entriesMax) this.#unlisted.add(topic);
    else if (this.#links.get(index) !== "link") this.#links.set(index, topic);
    this.#wake?.();
  }

  /** Notifications were lost. */
  overrun(): void {
    this.#overrun = true;
    this.#wake?.();
  }

  async *events(signal: AbortSignal): AsyncGenerator<KernelEvent> {
    while (await this.#pending(signal)) {
      const links = this.#links;
      this.#links = new Map();
      if (this.#overrun) {
        this.#overrun = false;
        this.#changed.clear();
        this.#unlisted.clear();
        this.#entries.length = 0;
        yield { kind: "overrun" };
      } else {
        const topics = new Set(this.#changed);
        const unlisted = new Set(this.#unlisted);
        this.#unlisted.clear();
        this.#changed.clear();
        yield { kind: "changed", topics, unlisted, links, entries: this.#entries.splice(0) };
      }
    }
  }

  /** Waits for a change and the rest of its burst; returns false when the signal aborted. */
  async #pending(signal: AbortSignal): Promise<boolean> {
    if (signal.aborted) return false;
    if (!this.#overrun && this.#changed.size === 0) {
      await new Promise<void>((resolve) => {
        const done = () => {
          signal.removeEventListener("abort", done);
          this.#wake = undefined;
          resolve();
        };
        this.#wake = done;
        signal.addEventListener("abort", done, { once: true });
      });
    }
    await new Promise<void>((resolve) => this.#clock.setTimer(signal.aborted ? 0 : burstMs, resolve));
    return !signal.aborted;
  }
}
