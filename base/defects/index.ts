/**
 * A defect is an error that no code expected. The guards here keep it from ending the process, and pass it to the one
 * place that logs and reports it (daemon/process/faults). docs/internals/invariants.md#defects lists the boundaries.
 */
export { guardEvents, guardServer } from "./events.ts";
export { type Defect, detach, forEachEvent, guarded, isDefect, onDefect, reportDefect } from "./guards.ts";
