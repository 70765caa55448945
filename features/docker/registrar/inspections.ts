/**
 * The queue of containers to inspect. Each is queued at most once and inspected by at most one request at a
 * time. If a container is requested again during its inspection, that result may be outdated: it is dropped,
 * and the next one counts.
 */
import { detach } from "../../../base/defects/index.ts";

export interface InspectionsOptions<Result> {
  readonly concurrency: number;
  readonly pendingMax: number;
  readonly inspect: (id: string) => Promise<Result>;
  readonly onResult: (id: string, inspection: Result) => void;
  /** Called after the queue was cleared, because everything must be read again. */
  readonly onFailure: (error: unknown) => void;
}

export class Inspections<Result> {
  readonly #options: InspectionsOptions<Result>;
  readonly #pending = new Set<string>();
  readonly #running = new Set<string>();
  #idle: (() => void)[] = [];

  constructor(options: InspectionsOptions<Result>) {
    this.#options = options;
  }

  /** Returns false when the queue is full. */
  enqueue(id: string): boolean {
    if (this.#pending.size >= this.#options.pendingMax && !this.#pending.has(id)) return false;
    this.#pending.add(id);
    this.#advance();
    return true;
  }

  idle(): Promise<void> {
    if (this.#pending.size === 0 && this.#running.size === 0) return Promise.resolve();
    return new Promise((resolve) => this.#idle.push(resolve));
  }

  #advance(): void {
    for (const id of this.#pending) {
      if (this.#running.size >= this.#options.concurrency) return;
      if (this.#running.has(id)) continue;
      this.#pending.delete(id);
      this.#running.add(id);
      detach("inspect a container", this.#run(id));
    }
  }

  async #run(id: string): Promise<void> {
    const { inspect, onResult, onFailure } = this.#options;
    try {
      const inspection = await inspect(id);
      if (!this.#pending.has(id)) onResult(id, inspection);
    } catch (error) {
      this.#pending.clear();
      onFailure(error);
    } finally {
      this.#running.delete(id);
      this.#advance();
      if (this.#pending.size === 0 && this.#running.size === 0) {
        for (const resolve of this.#idle) resolve();
        this.#idle = [];
      }
    }
  }
}
