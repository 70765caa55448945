/**
 * The page's copy of one route. The stream keeps it current, and `standing.ts` says how far it may be believed.
 *
 * Always holds: a feed keeps its last value while its route fails, and then has a failure too. It drops the value when
 * the route denies access or finds nothing.
 */
import { batch, signal } from "@preact/signals";
import type { SourceFailure, SourceValue } from "../../api/index.ts";
import type { StreamEvent } from "./event-parser.ts";

export abstract class Feed<T> {
  readonly value = signal<T | undefined>(undefined);
  readonly failure = signal<SourceFailure | undefined>(undefined);
  /** False while the feed has not been confirmed since it was last without a stream. */
  readonly isCurrent = signal(false);
  /** The route has found nothing. Like a value, that outlasts a failure. */
  readonly isMissing = signal(false);
  readonly path: string;

  constructor(path: string) {
    this.path = path;
  }

  reset(): void {
    this.value.value = undefined;
    this.failure.value = undefined;
    this.isMissing.value = false;
    this.isCurrent.value = false;
  }

  publish(value: T): void {
    batch(() => {
      this.value.value = value;
      this.failure.value = undefined;
      this.isMissing.value = false;
      this.isCurrent.value = true;
    });
  }

  fail(failure: SourceFailure): void {
    batch(() => {
      if (failure.status === 403 || failure.status === 404) this.reset();
      if (failure.status === 404) this.isMissing.value = true;
      this.failure.value = failure;
      this.isCurrent.value = true;
    });
  }
}

export abstract class StreamedFeed<T> extends Feed<T> {
  /** The source to ask the stream for. */
  get target(): string {
    return this.path;
  }

  take(event: StreamEvent): void {
    const data = event.data === undefined ? undefined : JSON.parse(event.data);
    if (event.event === "failed") this.fail(data);
    else this.apply(event, data);
  }

  protected abstract apply(event: StreamEvent, data: unknown): void;
}

/** A route that the stream reads repeatedly. */
export class PolledFeed<T> extends StreamedFeed<T> {
  readonly storeLostForMs = signal<number | undefined>(undefined);

  protected apply(_: StreamEvent, data: unknown): void {
    const { body, storeLostForMs } = data as SourceValue<T>;
    this.storeLostForMs.value = storeLostForMs;
    this.publish(body);
  }
}

/** Changes within this time are drawn together. */
const drawMs = 200;

/** A route below `/v1/heddle/watch/`. It continues at its last position, so a pause costs only the missed changes. */
export class WatchedFeed<Item> extends StreamedFeed<readonly Item[]> {
  readonly #keyOf: (item: Item) => string;
  #items = new Map<string, Item>();
  /** Absent until the items are complete. */
  #position: string | undefined;
  #drawing: ReturnType<typeof setTimeout> | undefined;

  constructor(path: string, keyOf: (item: Item) => string) {
    super(path);
    this.#keyOf = keyOf;
  }

  override get target(): string {
    return this.#position === undefined
      ? this.path
      : `${this.path}?since=${encodeURIComponent(this.#position)}`;
  }

  override reset(): void {
    super.reset();
    this.#restart();
  }

  protected apply({ event, id }: StreamEvent, data: unknown): void {
    this.#position = id ?? this.#position;
    if (event === undefined || event === "compacted") return;
    if (event === "opened") {
      if (!(data as { isResumed: boolean }).isResumed) this.#restart();
    } else if (event === "delete") this.#items.delete(this.#keyOf(data as Item));
    else if (event !== "synced") this.#items.set(this.#keyOf(data as Item), data as Item);

    // After `opened`, the missed changes are still on their way.
    if (event === "synced") this.#draw();
    else if (event !== "current") this.#drawing ??= setTimeout(() => this.#draw(), drawMs);
  }

  /** A change that is drawn later would clear the failure. */
  override fail(failure: SourceFailure): void {
    if (this.#drawing !== undefined) this.#draw();
    super.fail(failure);
  }

  #restart(): void {
    this.#items = new Map();
    this.#position = undefined;
  }

  #draw(): void {
    clearTimeout(this.#drawing);
    this.#drawing = undefined;
    if (this.#position !== undefined) this.publish([...this.#items.values()]);
  }
}
