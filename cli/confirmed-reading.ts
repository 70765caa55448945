/**
 * Keeps a change in progress out of a diagnosis. A reading joins facts of different moments, such as a planned route and the
 * kernel's, so it can show a problem that never existed. `heddle status`, `doctor`, `init` and `join` therefore read
 * again after the barrier.
 *
 * Always holds: the result is one whole reading. A problem is left out only if the process has settled, and a later reading
 * lacks it. A reading without a problem costs nothing more.
 */
import type { ApiClient, SettleResult } from "../api/index.ts";

const readingsMax = 3;

/** The timeout of a client for `hasSettled`. The process itself waits for a second. */
export const settleTimeoutMs = 3000;

export interface Diagnosis<Reading> {
  read(): Promise<Reading>;
  /** Names the place of each problem, such as its row. Its words may change between two readings. */
  problemsOf(reading: Reading): readonly string[];
  /** Waits for a short time, and returns true if the changes in progress have ended. */
  settle(reading: Reading): Promise<boolean>;
}

/**
 * Returns the first reading whose problems the previous one had too. If new problems keep appearing, or the process cannot
 * settle, it returns the latest reading with all of its problems. @throws the error of the first reading
 */
export async function confirmedReading<Reading>(diagnosis: Diagnosis<Reading>): Promise<Reading> {
  let reading = await diagnosis.read();
  let known: readonly string[] = [];
  for (let count = 1; count < readingsMax; count++) {
    const problems = diagnosis.problemsOf(reading);
    if (problems.every((problem) => known.includes(problem))) break;
    known = problems;
    try {
      if (!(await diagnosis.settle(reading))) break;
      reading = await diagnosis.read();
    } catch {
      // For example, the token lacks a right or the process has just ended. The reading at hand is still true.
      break;
    }
  }
  return reading;
}

/** @throws the errors of the request; a process of 0.10.0 lacks the route */
export async function hasSettled(client: ApiClient): Promise<boolean> {
  return (await client.json<SettleResult>("GET", "/v1/heddle/settle")).settled;
}
