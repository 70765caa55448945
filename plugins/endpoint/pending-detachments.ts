/**
 * Retries the disk changes of detachments whose interface is already gone, until the disk accepts them. The
 * list is not stored: after a restart the agent finds the same endpoints by their missing interfaces.
 */
import type { Clock, Timer } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import type { EndpointRef } from "./endpoint.ts";

/** Delay between two attempts. */
const retryMs = 5000;

export class PendingDetachments {
  readonly #clock: Clock;
  readonly #finish: (ref: EndpointRef) => Promise<void>;
  readonly #refs = new Map<string, EndpointRef>();
  readonly #writes = new Set<Promise<void>>();
  #timer: Timer | undefined;

  constructor(clock: Clock, finish: (ref: EndpointRef) => Promise<void>) {
    this.#clock = clock;
    this.#finish = finish;
  }

  add({ containerId, ifname }: EndpointRef): void {
    this.#refs.set(`${containerId}/${ifname}`, { containerId, ifname });
    this.#timer ??= this.#clock.setTimer(retryMs, () => detach("detach a container", this.#retry()));
  }

  /** Awaits the last write of a detachment in the background, and retries it when it fails. */
  follow(ref: EndpointRef, write: Promise<void>): void {
    const settled = write.catch(() => this.add(ref)).finally(() => this.#writes.delete(settled));
    this.#writes.add(settled);
  }

  forget({ containerId, ifname }: EndpointRef): void {
    this.#refs.delete(`${containerId}/${ifname}`);
  }

  /** Resolves when no write is running; the next start finds the remaining detachments. */
  async stop(): Promise<void> {
    await Promise.all(this.#writes);
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** Retries one after the other; the first failure means that the disk is still full. */
  async #retry(): Promise<void> {
    this.#timer = undefined;
    try {
      for (const ref of [...this.#refs.values()]) {
        await this.#finish(ref);
        if (this.#refs.has(`${ref.containerId}/${ref.ifname}`)) return;
      }
    } catch {
      // Too many operations are running, or the kernel refused.
      for (const ref of this.#refs.values()) return this.add(ref);
    }
  }
}
