/**
 * Time as a parameter. Core code takes a Clock instead of calling Date or setTimeout, so that tests and the
 * simulation control time. Decisions use monotonic time; wall time is only displayed or stored for people.
 */
export { Attempts, failingWork } from "./attempts.ts";
export { Backoff, backoffMs } from "./backoff.ts";
export type { Clock, Timer } from "./clock.ts";
export { type Deadline, Deadlines, type Due } from "./deadlines.ts";
export { dueWork, slowPassMs } from "./due-work.ts";
export { Durations, durationBoundsMs } from "./durations.ts";
export { every } from "./every.ts";
export { pause } from "./pause.ts";
export { RepeatFilter } from "./repeat-filter.ts";
export { allowanceMs, lengthened, RoundTrip, roundTripLimits } from "./round-trip.ts";
export { Runner } from "./runner.ts";
export { systemClock } from "./system-clock.ts";
export { nextPassMs } from "./tick.ts";
export { waitAtMost, waitInBackground } from "./wait-at-most.ts";
