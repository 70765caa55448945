/**
 * Logs requests that failed with status 500. Without a server or store every request fails, so an error code gets one
 * line per interval. An error without a code is always logged, and a defect also reaches the status.
 */
import type { ApiRequest } from "../../api/index.ts";
import { type Clock, RepeatFilter } from "../../base/clock/index.ts";
import { isDefect, reportDefect } from "../../base/defects/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import type { Log } from "./log.ts";

export function requestFailureLog(
  log: Log,
  clock: Clock,
  message = "request failed",
): (error: unknown, request: Pick<ApiRequest, "method" | "target">) => void {
  const repeats = new RepeatFilter(clock);
  return (error, { method, target }) => {
    const report = (dropped: number) =>
      log.error({ error, method, target, ...(dropped > 0 && { failedSinceLast: dropped }) }, message);
    if (isFabricError(error)) repeats.pass(error.code, report);
    else report(0);
    if (isDefect(error)) reportDefect("answer an HTTP request", error);
  };
}
