/**
 * A part of a process: one feature with its own life cycle, status rows and metrics. A process is an ordered list of
 * parts, which goes through three phases. Each phase runs over the whole list, in order, before the next one begins.
 *
 * 1. `open` reads its state and creates its objects.
 * 2. `start` begins the work that must precede the first client.
 * 3. `serve` accepts clients.
 *
 * Every phase adds its cleanup to `teardown`, which runs in reverse order at the stop and after a failed start.
 *
 * Calls go in two directions. A part calls an earlier part through the value that it gets for `needs`. An earlier part
 * calls later ones only through hooks: optional members of `OpenPart` that the calling part defines. A part also uses
 * hooks for an earlier part that it must not import, such as a feature; `earlier` returns those while it opens.
 */
import {
  type ComponentStatus,
  failedRow,
  type Meter,
  type Metric,
  problemRows,
  statusRow,
} from "../../api/index.ts";
import { type Clock, failingWork, waitInBackground } from "../../base/clock/index.ts";
import { FabricError, faultOf, messageOf } from "../../base/errors/index.ts";
import type { Problem } from "../../base/problems/index.ts";
import { formatDuration } from "../../base/text/index.ts";
import { invalidCertificates } from "../../control/index.ts";
import { fabricStatusLimits } from "./limits.ts";
import type { Log } from "./log.ts";
import type { Teardown } from "./teardown.ts";
import { isOutage } from "./write-watch.ts";

type MaybePromise<T> = T | Promise<T>;

/**
 * `request`: a client asks. `report`: the process reads its own rows every few seconds, for the status of the fabric. A
 * part must then write nothing and do no expensive work.
 */
export type StatusReason = "request" | "report";

/** The services that every process provides to its parts. */
export interface ProcessContext {
  /** A `Runner` with this clock appears in the row `background work` while it keeps failing. */
  readonly clock: Clock;
  readonly log: Log;
  readonly teardown: Teardown;
}

export interface Part<Context, Hooks, Value = unknown> {
  /** Names the part in errors and in the log. */
  readonly name: string;
  /** Earlier parts. `open` gets their values under the same keys. */
  readonly needs?: Needs<Context, Hooks>;
  open(context: PartContext<Context, Hooks>, needs: object): MaybePromise<OpenPart<Value> & Hooks>;
}

export interface OpenPart<Value = unknown> {
  /** The object for the parts that need this one. */
  readonly value?: Value;
  start?(): unknown;
  serve?(): unknown;
  /** Returns its rows of `heddle status`. */
  status?(reason: StatusReason): MaybePromise<readonly ComponentStatus[]>;
  readonly metrics?: Meter;
}

export type Needs<Context, Hooks> = Readonly<Record<string, Part<Context, Hooks>>>;
export type PartContext<Context, Hooks> = Context & { readonly parts: PartsView<Hooks> };

/** A part as its author writes it: `open` gets the type of each needed value. */
export interface PartDefinition<Context, Hooks, Needed, Value> {
  readonly name: string;
  readonly needs?: Needed;
  open(
    context: PartContext<Context, Hooks>,
    needs: { readonly [Key in keyof Needed]: Needed[Key] extends Part<Context, Hooks, infer V> ? V : never },
  ): MaybePromise<OpenPart<Value> & Hooks>;
}

/** The whole process, as one of its parts sees it. */
export interface PartsView<Hooks> {
  /** The hooks of all parts in the order of the list. It is complete from the phase `start` on. */
  readonly hooks: readonly Hooks[];
  /**
   * Returns one hook of the parts that precede the caller, in their order. Call it in `open`. If a later part has the
   * hook too, the start fails with DAEMON_PART_ORDER, because the caller would miss it.
   */
  earlier<Name extends keyof Hooks>(name: Name): readonly NonNullable<Hooks[Name]>[];
  /** Returns the rows of all parts. A part that fails to report becomes a row in the state `failed`. */
  status(reason?: StatusReason): Promise<readonly ComponentStatus[]>;
  /** Returns the metrics of all parts. A part that fails to measure is left out, and appears in the row `metrics`. */
  metrics(): Promise<readonly Metric[]>;
}

export class Parts<Context extends ProcessContext, Hooks> implements PartsView<Hooks> {
  readonly hooks: (OpenPart & Hooks)[] = [];
  readonly #opened = new Map<Part<Context, Hooks>, OpenPart>();
  readonly #log: Log;
  readonly #clock: Clock;
  /** The errors of the last reading, by part. */
  readonly #statusFailures = new Map<string, string>();
  readonly #metricFailures = new Map<string, string>();
  #failingWork: ReadonlySet<string> = new Set();
  /** The hooks that `earlier` has returned, with the name of the part that asked. */
  readonly #readers = new Map<keyof Hooks, string>();
  #opening = "";

  /**
   * Runs the three phases. After a failure the caller runs `context.teardown`.
   * @throws DAEMON_PART_ORDER, for `needs` before any part is opened; and the first error of a part
   */
  static async run<Context extends ProcessContext, Hooks>(
    list: readonly Part<Context, Hooks>[],
    context: Context,
  ): Promise<Parts<Context, Hooks>> {
    assertOrder(list);
    const parts = new Parts<Context, Hooks>(context);
    for (const part of list) await parts.#open(part, context);
    for (const part of parts.hooks) await part.start?.();
    for (const part of parts.hooks) await part.serve?.();
    return parts;
  }

  private constructor({ log, clock }: ProcessContext) {
    this.#log = log;
    this.#clock = clock;
  }

  /** Returns the value of a part of the list. */
  get<Value>(part: Part<Context, Hooks, Value>): Value {
    return this.#opened.get(part)?.value as Value;
  }

  earlier<Name extends keyof Hooks>(name: Name): readonly NonNullable<Hooks[Name]>[] {
    this.#readers.set(name, this.#opening);
    return this.hooks.flatMap((part: Hooks) => {
      const hook = part[name];
      return hook ? [hook] : [];
    });
  }

  async status(reason: StatusReason = "request"): Promise<readonly ComponentStatus[]> {
    const rows: ComponentStatus[] = [];
    // The last part first, because its check may change the state of a part that it needs.
    for (const [{ name }, part] of [...this.#opened].toReversed()) {
      try {
        const own = part.status?.(reason) ?? [];
        rows.unshift(...(own instanceof Promise ? await this.#inTime(own) : own));
        this.#statusFailures.delete(name);
      } catch (error) {
        if (this.#statusFailures.get(name) !== messageOf(error))
          this.#log.error({ error, part: name }, "read the status of a part");
        this.#statusFailures.set(name, messageOf(error));
        rows.unshift(
          failedRow(name, { code: "part-unreadable", facts: { kind: "status", error: messageOf(error) } }),
        );
      }
    }
    rows.push(...this.#backgroundWork(), ...problemRows("certificates", invalidCertificates(this.#clock)));
    const failures = [...this.#metricFailures];
    if (failures.length === 0) return rows;
    return [
      ...rows,
      statusRow("metrics", [{ code: "part-unreadable", facts: { kind: "metrics", failures } }]),
    ];
  }

  async metrics(): Promise<readonly Metric[]> {
    const metrics: Metric[] = [];
    for (const [{ name }, part] of this.#opened) {
      try {
        metrics.push(...((await part.metrics?.()) ?? []));
        this.#metricFailures.delete(name);
      } catch (error) {
        this.#metricFailures.set(name, messageOf(error));
        this.#log.error({ error, part: name }, "read the metrics of a part");
      }
    }
    return metrics;
  }

  /**
   * Leaves out work that only waits for the store or the journal, because these have rows of their own. The process reads its
   * rows every few seconds, so this also logs all work that has begun to fail.
   */
  #backgroundWork(): readonly ComponentStatus[] {
    const failing = failingWork(this.#clock).filter(({ error }) => !isOutage(error));
    for (const { action, error } of failing)
      if (!this.#failingWork.has(action)) this.#log.warn({ error, action }, "background work keeps failing");
    this.#failingWork = new Set(failing.map(({ action }) => action));
    const problems = failing.map(
      ({ action, error }): Problem => ({ code: "work-failing", facts: { action, ...faultOf(error) } }),
    );
    return problemRows("background work", problems);
  }

  /** One part that hangs must not hide the rows of the others. */
  async #inTime(reading: Promise<readonly ComponentStatus[]>): Promise<readonly ComponentStatus[]> {
    const { partWaitMs } = fabricStatusLimits;
    const rows = await waitInBackground(this.#clock, partWaitMs, reading);
    if (rows) return rows;
    throw new FabricError("CONTROL_TIMEOUT", `no answer within ${formatDuration(partWaitMs)}`);
  }

  async #open(part: Part<Context, Hooks>, context: Context): Promise<void> {
    const needs = Object.entries(part.needs ?? {}).map(([key, needed]) => [key, this.get(needed)]);
    this.#opening = part.name;
    const opened = await part.open({ ...context, parts: this }, Object.fromEntries(needs));
    for (const [hook, reader] of this.#readers)
      if (opened[hook] && reader !== part.name)
        throw wrongOrder(part, `part "${reader}" reads its hook ${String(hook)}; list it before that part`);
    this.#opened.set(part, opened);
    this.hooks.push(opened);
  }
}

/** @throws DAEMON_PART_ORDER if a part stands twice in the list, or not after a part that it needs */
export function assertOrder<Context, Hooks>(list: readonly Part<Context, Hooks>[]): void {
  const earlier = new Set<Part<Context, Hooks>>();
  for (const part of list) {
    if (earlier.has(part)) throw wrongOrder(part, "it is listed twice; remove one line");
    const missing = Object.values(part.needs ?? {}).find((needed) => !earlier.has(needed));
    if (missing) throw wrongOrder(part, `it needs part "${missing.name}"; list that part before it`);
    earlier.add(part);
  }
}

function wrongOrder({ name }: { readonly name: string }, reason: string): FabricError {
  return new FabricError("DAEMON_PART_ORDER", `open part "${name}": ${reason}`);
}
