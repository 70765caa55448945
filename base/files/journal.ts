/**
 * Standard error under systemd. The journal reads the priority of a line from a prefix such as `<4>`, and removes it.
 *
 * Source: systemd.exec(5), $JOURNAL_STREAM and SyslogLevelPrefix=; sd-daemon(3).
 */
import { fstatSync } from "node:fs";

export const priorityPrefixes = { debug: "<7>", info: "<6>", warn: "<4>", error: "<3>" } as const;

/** Child processes inherit the variable, so it counts only if it names this process's own standard error. */
export function logsToJournal(): boolean {
  const stream = process.env["JOURNAL_STREAM"];
  if (!stream) return false;
  const { dev, ino } = fstatSync(2, { bigint: true });
  return stream === `${dev}:${ino}`;
}
