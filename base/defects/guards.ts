/**
 * The guards for callbacks, promises and loops.
 *
 * Always holds: no defect is silent. In a thread without a reporter, such as a command or a unit test, it stays an uncaught error.
 */

export interface Defect {
  /** The work that failed, for example `answer a DNS query`. It is a fixed text, without data of a client. */
  readonly action: string;
  readonly error: unknown;
  /** True if nothing ends or repeats the failed work, so that only a restart is sure to repair the process. */
  readonly isUnfinished: boolean;
}

let reporter: ((defect: Defect) => void) | undefined;

/** Sets the reporter of this thread, which must not throw. Returns a function that removes it. */
export function onDefect(next: (defect: Defect) => void): () => void {
  reporter = next;
  return () => {
    if (reporter === next) reporter = undefined;
  };
}

/**
 * For code that handles every failure alike: true for the errors with which JavaScript and Node refuse a wrong value. Heddle's
 * own errors and those of the system are of other classes.
 */
export function isDefect(error: unknown): boolean {
  return [TypeError, RangeError, ReferenceError, SyntaxError, URIError].some((kind) => error instanceof kind);
}

/** Reports a defect after which the caller has ended the request, or repeats the work. */
export function reportDefect(action: string, error: unknown): void {
  report({ action, error, isUnfinished: false });
}

/**
 * Returns a listener or a callback that never throws. After a defect it calls `giveUp`, which ends the request, for
 * example by closing its socket. Without `giveUp`, the work counts as unfinished.
 */
export function guarded<Args extends readonly unknown[]>(
  action: string,
  work: (...args: Args) => void,
  giveUp?: (...args: NoInfer<Args>) => void,
): (...args: Args) => void {
  return (...args) => {
    try {
      work(...args);
    } catch (error) {
      report({ action, error, isUnfinished: !giveUp });
      if (giveUp) guarded(action, giveUp)(...args);
    }
  };
}

/** Lets work continue that nobody awaits. It must handle the failures that it expects; `giveUp` is that of `guarded`. */
export function detach(action: string, work: PromiseLike<unknown> | undefined, giveUp?: () => void): void {
  work?.then(undefined, (error: unknown) => {
    report({ action, error, isUnfinished: !giveUp });
    if (giveUp) guarded(action, giveUp)();
  });
}

/** Passes each event to `handle`, one at a time, until the events end. A defect loses only its own event. */
export function forEachEvent<Event>(
  action: string,
  events: AsyncIterable<Event>,
  handle: (event: Event) => unknown,
): void {
  const follow = async () => {
    for await (const event of events) {
      try {
        await handle(event);
      } catch (error) {
        reportDefect(action, error);
      }
    }
  };
  detach(action, follow());
}

export function report(defect: Defect): void {
  if (reporter) reporter(defect);
  else
    process.nextTick(() => {
      throw defect.error;
    });
}
