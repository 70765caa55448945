/**
 * The cleanup steps of a process, for its end or for a failed start. Steps run in reverse order, a failure does not
 * stop the others, and all failures are returned.
 */
import type { Log } from "./log.ts";

interface Step {
  readonly name: string;
  readonly undo: () => void | Promise<void>;
}

interface Failure {
  readonly name: string;
  readonly error: unknown;
}

export class Teardown {
  readonly #steps: Step[] = [];

  /** Adds a step, which runs before all earlier ones. */
  add(name: string, undo: () => void | Promise<void>): void {
    this.#steps.push({ name, undo });
  }

  /** Runs all steps, once. */
  async run(): Promise<readonly Failure[]> {
    const failures: Failure[] = [];
    for (let step = this.#steps.pop(); step; step = this.#steps.pop()) {
      try {
        await step.undo();
      } catch (error) {
        failures.push({ name: step.name, error });
      }
    }
    return failures;
  }

  /** Runs all steps and logs their failures. */
  async stop(log: Pick<Log, "error">): Promise<void> {
    for (const { name, error } of await this.run()) log.error({ error, name }, "stop");
  }
}

/** Runs `start`; if it fails, runs the teardown and rethrows the error. */
export async function startOrUnwind<T>(start: (teardown: Teardown) => Promise<T>): Promise<T> {
  const teardown = new Teardown();
  try {
    return await start(teardown);
  } catch (error) {
    await teardown.run();
    throw error;
  }
}
