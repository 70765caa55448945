/**
 * The resources of one run of a probe. A probe hands each socket, stream and process to its scope, and closes none itself.
 * The scope closes all of them when the run ends, whatever the reason.
 *
 * A listener runs outside of the probe's promise, so its exception would end the process. The scope therefore guards
 * `emit` of each resource. This also covers the listeners of Node's own parsers, and an `error` event without a listener.
 */
import type { EventEmitter } from "node:events";
import { FabricError } from "../../base/errors/index.ts";

export class ProbeScope {
  readonly #closers: (() => void)[] = [];
  readonly #failed = Promise.withResolvers<never>();
  readonly #onDefect: (error: unknown) => void;
  #isClosed = false;

  /** @param onDefect receives the exceptions of listeners and of closing */
  constructor(onDefect: (error: unknown) => void) {
    this.#onDefect = onDefect;
  }

  /** Settles as `work` does, or rejects at the first `fail`. All resources are closed by then. */
  async run<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await Promise.race([this.#failed.promise, work()]);
    } finally {
      this.#isClosed = true;
      for (const close of this.#closers.splice(0).reverse()) this.guard(close)();
    }
  }

  /** Ends the run with this error, unless it has ended. */
  readonly fail = (error: unknown): void => this.#failed.reject(error);

  /** Returns the resource. @throws HEALTH_PROBE_FAILED after the end of the run, which stops the rest of the probe */
  own<T extends EventEmitter>(resource: T, close: (resource: T) => void): T {
    const emit = this.guard(resource.emit.bind(resource));
    resource.emit = (event, ...args) => emit(event, ...args) ?? true;
    // Closing causes errors for which the probe no longer waits.
    resource.on("error", () => undefined);
    this.defer(() => close(resource));
    return resource;
  }

  /** Calls `close` at the end of the run. @throws as `own` */
  defer(close: () => void): void {
    if (!this.#isClosed) {
      this.#closers.push(close);
      return;
    }
    close();
    throw new FabricError("HEALTH_PROBE_FAILED", "the run has ended");
  }

  /** Returns a callback whose exception fails the run. Timers need it; the listeners of a resource do not. */
  guard<A extends readonly unknown[], R>(callback: (...args: A) => R): (...args: A) => R | undefined {
    return (...args) => {
      try {
        return callback(...args);
      } catch (error) {
        this.#onDefect(error);
        this.fail(error);
        return undefined;
      }
    };
  }
}

/** Closes a socket, a stream or a session. */
export function destroy(resource: { destroy(): unknown }): void {
  resource.destroy();
}
