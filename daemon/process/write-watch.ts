/**
 * Reports a store that refuses writes, such as one on a full disk: in the log once per cause, and in `heddle status`.
 *
 * Only a trial write ends the report. Small writes may still fit into a file that cannot grow, and an idle process
 * writes nothing. A healthy store gets no trial writes.
 *
 * etcd loses the writes in flight whenever it loses its leader. So an unknown outcome counts only if a trial fails too, or
 * if it keeps happening, as when the leader changes again and again.
 */
import { type ComponentStatus, problemRows } from "../../api/index.ts";
import { type Clock, Runner } from "../../base/clock/index.ts";
import { type FabricError, isFabricError } from "../../base/errors/index.ts";
import type { Problem } from "../../base/problems/index.ts";
import type { Store } from "../../store/index.ts";
import { resourceLimits } from "./limits.ts";
import type { Log } from "./log.ts";

const trialKey = "write-trial";

export interface WriteWatchOptions {
  /** Name of the component. */
  readonly name: "store" | "journal";
  readonly clock: Clock;
  readonly log: Log;
}

export class WriteWatch {
  /** The store with watched writes. Closing it ends the watch. */
  readonly store: Store;
  readonly #options: WriteWatchOptions;
  readonly #trials: Runner;
  #failure: FabricError | undefined;
  /** An unknown outcome that waits for its trial. */
  #doubt: FabricError | undefined;
  /** Incidents with unknown outcomes since the last calm. */
  #incidents = 0;
  #incidentAtMs = Number.NEGATIVE_INFINITY;

  constructor(store: Store, options: WriteWatchOptions) {
    this.#options = options;
    this.#trials = new Runner({
      action: `write to the ${options.name}`,
      clock: options.clock,
      pass: () => this.#try(store),
      retryMs: resourceLimits.resourceCheckMs,
      onFailure: () => this.#doubt && this.#note(this.#doubt),
      hasOwnStatus: true,
    });
    const failed = (error: unknown): never => {
      if (!this.#failure && isFabricError(error, "STORE_AMBIGUOUS")) {
        this.#doubt = error;
        this.#countIncident();
        this.#trials.request();
      } else if (isOutage(error)) this.#note(error);
      throw error;
    };
    this.store = {
      id: store.id,
      txn: (txn) => store.txn(txn).catch(failed),
      replace: (replacement) => store.replace(replacement).catch(failed),
      grantLease: (ttlMs) => store.grantLease(ttlMs).catch(failed),
      revokeLease: (lease) => store.revokeLease(lease).catch(failed),
      range: store.range.bind(store),
      watch: store.watch.bind(store),
      keepAlive: store.keepAlive.bind(store),
      seal: async (level) => store.seal?.(level),
      close: () => {
        // A trial write that hangs must not delay the stop.
        this.#trials.stop();
        return store.close();
      },
    };
  }

  components(): readonly ComponentStatus[] {
    return problemRows(this.#options.name, this.problems());
  }

  problems(): Problem[] {
    if (this.#failure) return [{ code: "writes-refused", facts: this.#failure }];
    const isRecent = this.#sinceIncidentMs() < resourceLimits.uncertainCalmMs;
    return isRecent && this.#incidents >= resourceLimits.uncertainIncidentsMin
      ? [{ code: "writes-uncertain" }]
      : [];
  }

  #sinceIncidentMs(): number {
    return this.#options.clock.monotonicMs() - this.#incidentAtMs;
  }

  #countIncident(): void {
    const sinceMs = this.#sinceIncidentMs();
    if (sinceMs < resourceLimits.uncertainIncidentMs) return;
    this.#incidents = sinceMs < resourceLimits.uncertainCalmMs ? this.#incidents + 1 : 1;
    this.#incidentAtMs = this.#options.clock.monotonicMs();
  }

  #note(error: FabricError): void {
    const { name, log } = this.#options;
    if (error.code !== this.#failure?.code) log.error({ error }, `the ${name} refuses writes`);
    if (!this.#failure) this.#trials.requestIn(resourceLimits.resourceCheckMs);
    this.#failure = error;
    this.#doubt = undefined;
  }

  async #try(store: Store): Promise<void> {
    const value = new Uint8Array(resourceLimits.trialWriteBytes);
    await store.txn({ success: [{ op: "put", key: trialKey, value }] });
    await store.txn({ success: [{ op: "delete", key: trialKey }] });
    if (this.#failure) this.#options.log.info({}, `the ${this.#options.name} accepts writes again`);
    this.#failure = undefined;
  }
}

/** False for errors that concern only one request, such as a value that is too large. */
export function isOutage(error: unknown): error is FabricError {
  if (!isFabricError(error)) return false;
  // The text is that of etcd's quota.
  if (error.code === "STORE_LIMIT")
    return error.details["limit"] === "totalBytesMax" || error.message.includes("database space exceeded");
  return error.code === "STORE_UNAVAILABLE" || error.code === "STORE_AMBIGUOUS";
}
