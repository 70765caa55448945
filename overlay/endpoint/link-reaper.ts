/**
 * Deletes withdrawn links in the background. One deletion holds the kernel's RTNL lock for about 18 ms, and a
 * batch takes little longer, so deletion waits for a quiet moment. By then the runtime has usually removed the
 * namespace, and the kernel the pair with it. The reconciler finds a link that could not be deleted, because no
 * endpoint claims it.
 */
import type { Clock, Timer } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import type { Kernel, KernelOperation } from "../../kernel/index.ts";

export const linkReaperDefaults = {
  /** Links of removed containers are deleted after this time without a further removal. */
  quietMs: 200,
  /** Maximum time that such a link waits. */
  waitMaxMs: 2000,
  /** With more links queued, deletion starts at once. */
  queueMax: 64,
};

export type LinkReaperLimits = Readonly<typeof linkReaperDefaults>;

interface Withdrawn {
  readonly index: number;
  readonly sinceMs: number;
}

export class LinkReaper {
  readonly #kernel: Kernel;
  readonly #clock: Clock;
  readonly #limits: LinkReaperLimits;
  /** By name. */
  readonly #waiting = new Map<string, Withdrawn>();
  #timer: Timer | undefined;
  #draining: Promise<void> = Promise.resolve();

  constructor(kernel: Kernel, clock: Clock, limits: Partial<LinkReaperLimits> = {}) {
    this.#kernel = kernel;
    this.#clock = clock;
    this.#limits = { ...linkReaperDefaults, ...limits };
  }

  get waiting(): ReadonlySet<string> {
    return new Set(this.#waiting.keys());
  }

  /** Resolves at once, or when the queue is full, as soon as it has room. */
  async add(name: string, index: number): Promise<void> {
    this.#waiting.set(name, { index, sinceMs: this.#clock.monotonicMs() });
    if (this.#waiting.size > this.#limits.queueMax) await this.flush();
    else this.#schedule();
  }

  /** Resolves when no link of that name is queued; deletes a queued one first. */
  async settled(name: string): Promise<void> {
    const entry = this.#waiting.get(name);
    if (entry) await this.#delete([[name, entry]]);
    await this.#draining;
  }

  /** Deletes all queued links. */
  flush(): Promise<void> {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#draining = this.#draining.then(() => this.#delete([...this.#waiting]));
    return this.#draining;
  }

  #schedule(): void {
    const [oldest] = this.#waiting.values();
    if (!oldest) return;
    const ageMs = this.#clock.monotonicMs() - oldest.sinceMs;
    const delayMs = Math.max(0, Math.min(this.#limits.quietMs, this.#limits.waitMaxMs - ageMs));
    this.#timer?.cancel();
    this.#timer = this.#clock.setTimer(delayMs, () => detach("delete links of containers", this.flush()));
  }

  /** Deletes all in one list, which the kernel processes together. Another link may have taken a name since. */
  async #delete(entries: readonly (readonly [name: string, Withdrawn])[]): Promise<void> {
    try {
      const links = await Promise.all(entries.map(([name]) => this.#kernel.link(name)));
      const still = entries.filter(([, { index }], i) => links[i]?.index === index);
      const deletes = still.map(([, { index }]): KernelOperation => ({ op: "link.delete", link: index }));
      if (deletes.length > 0) await this.#kernel.apply(deletes);
    } catch (error) {
      if (!isFabricError(error)) throw error;
    } finally {
      for (const [name, entry] of entries) if (this.#waiting.get(name) === entry) this.#waiting.delete(name);
    }
  }
}
