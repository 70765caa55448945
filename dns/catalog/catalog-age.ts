/**
 * Determines since when this node's names may be out of date: from the last contact with a server that has its store,
 * but only after `staleAfterMs` without contact. A short loss is not reported, because the node soon reaches another
 * server and gets the missed changes. For this there is always a short grace period, even if the loss was detected
 * late. There is none for content from an earlier run, which may have any age: it is reported as soon as such a name is
 * queried.
 *
 * Names stay out of date after a new contact until the server has sent the missed changes.
 */
import type { Clock, Timer } from "../../base/clock/index.ts";

export interface ContactState {
  readonly connected: boolean;
  /** Time since the last contact with a server; undefined if there was none. */
  readonly lastContactMs?: number | undefined;
  /** Time since the connected server's last contact with its store; undefined while the store is reachable. */
  readonly storeSilentMs?: number | undefined;
}

/** The part of the control client that this module uses. */
export interface ServerContact {
  readonly state: ContactState;
  onState(listener: (state: ContactState) => void): () => void;
}

/** Grace period for finding the next server, as a fraction of `staleAfterMs`. */
const graceOfStaleAfter = 1 / 5;

const catchUpCheckMs = 20;

export interface AgedViews {
  /** Whether a view is at least this old. */
  hasOlder(ageMs: number): boolean;
  /** Called after each change of `sinceMs`. */
  onTurn(): void;
}

export class CatalogAge {
  readonly #clock: Clock;
  readonly #staleAfterMs: number;
  readonly #views: AgedViews;
  readonly #unsubscribe: () => void;
  #lastContactAtMs: number | undefined;
  #stale = false;
  #timer: Timer | undefined;

  constructor(contact: ServerContact, clock: Clock, staleAfterMs: number, views: AgedViews) {
    this.#clock = clock;
    this.#staleAfterMs = staleAfterMs;
    this.#views = views;
    this.#unsubscribe = contact.onState((state) => this.#applySummary(state));
    this.#applySummary(contact.state);
  }

  /** Wall time; undefined while names are current. */
  get sinceMs(): number | undefined {
    return this.#stale ? this.#lastContactAtMs : undefined;
  }

  /** Records that content of this age is used in a response. */
  noteAge(ageMs: number): void {
    const fromMs = this.#clock.wallMs() - ageMs;
    if (this.#lastContactAtMs === undefined || ageMs < this.#staleAfterMs) return;
    if (this.#stale && fromMs >= this.#lastContactAtMs) return;
    this.#lastContactAtMs = Math.min(fromMs, this.#lastContactAtMs);
    this.#tell();
  }

  close(): void {
    this.#unsubscribe();
    this.#timer?.cancel();
  }

  #applySummary({ connected, lastContactMs = 0, storeSilentMs }: ContactState): void {
    if (!connected) this.#lost(lastContactMs);
    else if (storeSilentMs !== undefined) this.#lost(storeSilentMs);
    else this.#found();
  }

  #lost(silentMs: number): void {
    if (this.#stale) this.#timer?.cancel();
    if (this.#lastContactAtMs !== undefined) return;
    this.#lastContactAtMs = this.#clock.wallMs() - silentMs;
    const delayMs = Math.max(this.#staleAfterMs - silentMs, this.#staleAfterMs * graceOfStaleAfter);
    this.#timer = this.#clock.setTimer(delayMs, () => this.#tell());
  }

  #tell(): void {
    this.#timer?.cancel();
    this.#stale = true;
    this.#views.onTurn();
  }

  /** The wait has an end, because the server may refuse a view for good. */
  #found(waitMaxMs = this.#staleAfterMs): void {
    this.#timer?.cancel();
    if (this.#stale && waitMaxMs > 0 && this.#views.hasOlder(this.#staleAfterMs)) {
      this.#timer = this.#clock.setTimer(catchUpCheckMs, () => this.#found(waitMaxMs - catchUpCheckMs));
      return;
    }
    this.#lastContactAtMs = undefined;
    if (!this.#stale) return;
    this.#stale = false;
    this.#views.onTurn();
  }
}
