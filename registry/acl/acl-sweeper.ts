/**
 * Deletes expired tokens, and the tokens and binding rules of deleted auth methods. Requests ignore these records
 * already; the deletion frees their place and ends the blocking reads of agents. Runs on one server per store at a time.
 *
 * Cost: one pass over the tokens per `aclSweepMs` while any of them has an expiry, else one after a change.
 */
import type { Timer } from "../../base/clock/index.ts";
import { type ExpiryWorkerOptions, endsInFlightMax } from "../expiry-worker.ts";
import type { AclWriter } from "./acl-writer.ts";
import { isValidToken } from "./token-rights.ts";

/** Interval between deletions of expired tokens. */
export const aclSweepMs = 1000;

export class AclSweeper {
  readonly #options: ExpiryWorkerOptions<AclWriter>;
  readonly #unsubscribe: () => void;
  /** Set from scheduling a pass until that pass starts. */
  #timer: Timer | undefined;
  #sweeping = Promise.resolve();
  #closed = false;

  constructor(options: ExpiryWorkerOptions<AclWriter>) {
    this.#options = options;
    this.#unsubscribe = options.registry.onChange(({ topics }) => {
      if (topics.has("acl")) this.#schedule();
    });
    this.#schedule();
  }

  /** Resolves when no deletion is running. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#unsubscribe();
    this.#timer?.cancel();
    await this.#sweeping;
  }

  #schedule(): void {
    if (this.#closed) return;
    this.#timer ??= this.#options.clock.setTimer(aclSweepMs, () => {
      this.#sweeping = this.#sweeping.then(() => this.#sweep());
    });
  }

  async #sweep(): Promise<void> {
    const { registry, writer, clock, onFailure } = this.#options;
    const { acl } = registry;
    this.#timer = undefined;
    const tokens = acl.tokens.list().filter((token) => !isValidToken(token, acl, clock));
    const rules = acl.bindingRules.list().filter(({ authMethod }) => !acl.authMethods.get(authMethod));
    const deletions = [
      ...tokens.map((token) => () => writer.deleteToken(token)),
      ...rules.map((rule) => () => writer.bindingRules.delete(rule)),
    ];
    if (deletions.length > 0 || acl.tokens.list().some(({ expiresAtMs }) => expiresAtMs !== undefined))
      this.#schedule();
    while (deletions.length > 0 && !this.#closed) {
      const results = await Promise.allSettled(deletions.splice(0, endsInFlightMax).map((run) => run()));
      const failure = results.find((result) => result.status === "rejected");
      if (failure && !this.#closed) return onFailure(failure.reason);
    }
  }
}
