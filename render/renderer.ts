/**
 * Renders when the fabric or the module changed: evaluates the module, follows what it read, and publishes its texts. Decisions
 * are made in agenda.ts and by the outcome; this loop connects them with time, streams and files.
 *
 * Invariant: one rendering at a time, and files change only after a complete one.
 */

import type { Clock } from "../base/clock/index.ts";
import { FabricError, isFabricError, messageOf } from "../base/errors/index.ts";
import { type Agenda, begin, dueMs, finish, note, type Occasion, type Quiet, startAgenda } from "./agenda.ts";
import type { Failure, Files, Outcome } from "./evaluate/evaluate.ts";
import type { FabricData, LastInstances } from "./evaluate/reads.ts";
import { FabricFollower, type FollowerOptions } from "./fabric/fabric-follower.ts";
import type { Published } from "./publish/publish-files.ts";

export interface RenderLog {
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
}

/** Turns data into file contents. */
export interface Template {
  evaluate(data: FabricData): Promise<Outcome>;
  close(): void;
}

export interface RendererOptions {
  /** For errors: the path or the name of the module. */
  readonly name: string;
  readonly client: FollowerOptions["client"];
  readonly clock: Clock;
  readonly log: RenderLog;
  readonly quiet: Quiet;
  /** `onEdit` is called when the template itself was changed. */
  readonly template: (onEdit: () => void) => Template;
  readonly last?: LastInstances;
  /** @throws what prevents it */
  readonly publish: (files: Files) => Promise<Published>;
}

/** Result of one rendering. `error` and `missing` leave the files as they were. */
type Step =
  | { readonly kind: "published"; readonly published: Published }
  | { readonly kind: "waiting"; readonly missing: readonly string[]; readonly isLoading: boolean }
  | { readonly kind: "failed"; readonly error: unknown };

export class Renderer {
  readonly #options: RendererOptions;
  readonly #follower: FabricFollower;
  readonly #template: Template;
  #agenda: Agenda = startAgenda;
  #wake: () => void = () => undefined;
  /** Ends the wait of `once`. */
  #giveUp: () => void = () => undefined;
  #last: LastInstances;
  #failure: unknown;
  /** The last message about each subject, so that the log has each state once. */
  readonly #reported = new Map<string, string>();
  #warned: readonly string[] = [];

  constructor(options: RendererOptions) {
    this.#options = options;
    this.#last = options.last ?? {};
    const { client, clock } = options;
    this.#follower = new FabricFollower({
      client,
      clock,
      onChange: (kind) => this.#note(kind),
      onFailure: (error) => this.#reached(error),
    });
    this.#template = options.template(() => this.#note("edited"));
  }

  /** The instances to begin with when another renderer takes over. */
  get last(): LastInstances {
    return this.#last;
  }

  /** Renders after each change until the signal aborts. A running check or reload is completed. @throws CLI_USAGE */
  async run(signal: AbortSignal): Promise<void> {
    signal.addEventListener("abort", () => this.#wake(), { once: true });
    try {
      await this.#loop(signal);
    } finally {
      this.close();
    }
  }

  async #loop(signal: AbortSignal): Promise<void> {
    while (await this.#due(signal)) {
      const step = await this.#step();
      // Waiting does not correct wrong options.
      if (step.kind === "failed" && isFabricError(step.error, "CLI_USAGE")) throw step.error;
      const isDone = step.kind !== "failed";
      this.#agenda = finish(this.#agenda, isDone, this.#options.clock.monotonicMs());
      this.#report(step);
    }
  }

  /** Renders once, as soon as the data is complete. @throws RENDER_INCOMPLETE after the time, and what prevents the rendering */
  async once(timeoutMs: number): Promise<Published> {
    const late = new AbortController();
    this.#giveUp = () => {
      late.abort();
      this.#wake();
    };
    const timer = this.#options.clock.setTimer(timeoutMs, this.#giveUp);
    let missing: readonly string[] = [];
    try {
      while (await this.#due(late.signal)) {
        const step = await this.#step();
        if (step.kind === "published") return step.published;
        if (step.kind === "failed") throw step.error;
        this.#report(step);
        missing = step.missing;
      }
    } finally {
      timer.cancel();
      this.close();
    }
    if (this.#failure !== undefined) throw this.#failure;
    throw new FabricError(
      "RENDER_INCOMPLETE",
      `render ${this.#options.name}: still missing after ${timeoutMs / 1000} s: ${missing.join("; ")}; create it, or wait longer with --timeout`,
      { details: { missing } },
    );
  }

  close(): void {
    this.#follower.close();
    this.#template.close();
  }

  #note(occasion: Occasion): void {
    this.#agenda = note(this.#agenda, occasion, this.#options.clock.monotonicMs());
    this.#wake();
  }

  /** Resolves when a rendering is due, or to false when the signal aborts. */
  async #due(signal: AbortSignal): Promise<boolean> {
    const { clock, quiet } = this.#options;
    while (!signal.aborted) {
      const at = dueMs(this.#agenda, quiet);
      const waitMs = at === undefined ? undefined : at - clock.monotonicMs();
      if (waitMs !== undefined && waitMs <= 0) return true;
      await new Promise<void>((resolve) => {
        const timer = waitMs === undefined ? undefined : clock.setTimer(waitMs, resolve);
        this.#wake = () => {
          timer?.cancel();
          resolve();
        };
      });
    }
    return false;
  }

  async #step(): Promise<Step> {
    this.#agenda = begin(this.#agenda);
    const { queries, result, warnings } = await this.#template.evaluate({
      views: this.#follower.views,
      unreachable: this.#follower.unreachable,
      isCatalogPartial: this.#follower.isCatalogPartial,
      last: this.#last,
    });
    if (queries) this.#follower.follow(queries);
    if (warnings) this.#warn(warnings);
    switch (result.kind) {
      case "waiting":
        return result;
      case "failed":
        return { kind: "failed", error: moduleFailed(this.#options.name, result) };
      case "rendered":
        this.#last = result.last;
        this.#reportOnce("links", result.unreachable.join(", "), (datacenters) =>
          this.#options.log.warn({ datacenters }, "no working link; check `heddle link ls`"),
        );
        this.#reportOnce("kept", result.kept.join(", "), (services) =>
          this.#options.log.warn({ services }, "no healthy instance left; the last ones stay in the files"),
        );
        try {
          return { kind: "published", published: await this.#options.publish(result.files) };
        } catch (error) {
          return { kind: "failed", error };
        }
      default:
        return result satisfies never;
    }
  }

  #report(step: Step): void {
    // A view that has not arrived yet is not reported. If it cannot arrive, the reason is in the log.
    if (step.kind === "waiting" && step.isLoading) return;
    const { log } = this.#options;
    const missing = step.kind === "waiting" ? step.missing.join("; ") : "";
    this.#reportOnce("waiting", missing, () =>
      log.warn({ missing }, "waiting for data; the files stay as they are"),
    );
    const error = step.kind === "failed" ? step.error : undefined;
    const text = error === undefined ? "" : messageOf(error);
    this.#reportOnce("failed", text, () => log.error({ error }, "rendering failed; it will be repeated"));
    if (step.kind !== "published") return;
    const { changed, isReloaded } = step.published;
    if (changed.length > 0 || isReloaded) log.info({ files: changed, reloaded: isReloaded }, "rendered");
    else if (!this.#reported.has("published")) log.info({}, "the files are up to date");
    this.#reported.set("published", "");
  }

  #warn(warnings: readonly string[]): void {
    for (const warning of warnings) if (!this.#warned.includes(warning)) this.#options.log.warn({}, warning);
    this.#warned = warnings;
  }

  #reached(error: unknown): void {
    this.#failure = error;
    if (isFabricError(error, "REGISTRY_PERMISSION_DENIED")) this.#giveUp();
    const text = error instanceof Error ? error.message : "";
    this.#reportOnce("api", text, () =>
      this.#options.log.warn({ error }, "cannot follow the fabric; the files stay as they are"),
    );
  }

  #reportOnce(subject: string, text: string, report: (text: string) => void): void {
    if (this.#reported.get(subject) === text) return;
    this.#reported.set(subject, text);
    if (text !== "") report(text);
  }
}

function moduleFailed(name: string, { message, at, code }: Failure): FabricError {
  const text = at === undefined && code !== undefined ? message : `run ${at ?? name}: ${message}`;
  return new FabricError(code ?? "RENDER_MODULE_FAILED", text, {
    details: { module: name, ...(at !== undefined && { at }) },
  });
}
