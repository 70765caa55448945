/**
 * Deletes expired tokens, those of deleted creators, and the tokens and binding rules of deleted auth methods.
 * Requests ignore these records
 * already; the deletion frees their place and ends the blocking reads of agents. Runs on one server per store at a time.
 * An expired token stays until the servers have also run for its lifetime, so it works again after a wrong clock is corrected.
 *
 * Cost: one pass over the tokens per `aclSweepMs` while any of them has an expiry, else one after a change.
 */
import { Runner } from "../../base/clock/index.ts";
import type { Ages } from "../../store/index.ts";
import { type ExpiryWorkerOptions, endsInFlightMax } from "../expiry-worker.ts";
import type { TokenEntry } from "./acl-model.ts";
import type { AclWriter } from "./acl-writer.ts";
import { hasExpired } from "./rights.ts";
import { lineageOf } from "./token-rights.ts";

/** Interval between deletions of expired tokens. */
export const aclSweepMs = 1000;

export interface AclSweeperOptions extends ExpiryWorkerOptions<AclWriter> {
  readonly ages: Ages;
}

export class AclSweeper {
  readonly #options: AclSweeperOptions;
  readonly #unsubscribe: () => void;
  readonly #runner: Runner;

  constructor(options: AclSweeperOptions) {
    const { clock, onFailure } = options;
    this.#options = options;
    this.#runner = new Runner({
      action: "delete an expired token",
      clock,
      pass: () => this.#sweep(),
      onFailure,
    });
    this.#unsubscribe = options.registry.onChange(({ topics }) => {
      if (topics.has("acl")) this.#runner.requestIn(aclSweepMs);
    });
    this.#runner.requestIn(aclSweepMs);
  }

  /** Resolves when no deletion is running. */
  close(): Promise<void> {
    this.#unsubscribe();
    return this.#runner.close();
  }

  #hasEnded(token: TokenEntry): boolean {
    const { registry, ages, clock } = this.#options;
    const { authMethod, createIndex, createdAtMs, expiresAtMs } = token;
    if (authMethod !== undefined && !registry.acl.authMethods.get(authMethod)) return true;
    if (!lineageOf(token, registry.acl)) return true;
    if (expiresAtMs === undefined) return false;
    return ages.hasLasted(createIndex, expiresAtMs - createdAtMs) && hasExpired(token, clock);
  }

  async #sweep(): Promise<void> {
    const { registry, writer } = this.#options;
    const { acl } = registry;
    // While the registry loads again, it can have a new token before that one's creator.
    if (acl.tokens.list().some((token) => token.team && !lineageOf(token, acl))) await registry.barrier();
    const tokens = acl.tokens.list().filter((token) => this.#hasEnded(token));
    const rules = acl.bindingRules.list().filter(({ authMethod }) => !acl.authMethods.get(authMethod));
    const deletions = [
      ...tokens.map((token) => () => writer.deleteToken(token)),
      ...rules.map((rule) => () => writer.bindingRules.delete(rule)),
    ];
    if (deletions.length > 0 || acl.tokens.list().some(({ expiresAtMs }) => expiresAtMs !== undefined))
      this.#runner.requestIn(aclSweepMs);
    while (deletions.length > 0 && !this.#runner.isClosed) {
      const results = await Promise.allSettled(deletions.splice(0, endsInFlightMax).map((run) => run()));
      const failure = results.find((result) => result.status === "rejected");
      if (failure) throw failure.reason;
    }
  }
}
