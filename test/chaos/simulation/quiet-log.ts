/**
 * The logger of a simulated process. Operational errors are expected, but a programming error is a violation.
 */
import type { Log } from "../../../daemon/process/log.ts";
import { isProgramError, type Simulation } from "./simulation-state.ts";

export function quietLog(simulation: Simulation): Log {
  const look = (fields: object) => {
    const { error } = fields as { readonly error?: unknown };
    if (isProgramError(error)) simulation.broken(`a program error: ${error.stack}`);
  };
  return { debug: look, info: look, warn: look, error: look };
}
