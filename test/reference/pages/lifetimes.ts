/** docs/reference/lifetimes.md: the table of `../lifetimes.ts`, and the rule for deletions by age. */
import { formatDuration } from "../../../base/text/index.ts";
import { runningTimeLimits } from "../../../store/index.ts";
import { lifetimes } from "../lifetimes.ts";
import { document, table } from "../markdown.ts";

export function page(): string {
  const { runningSaveMinMs, runningSaveMaxMs } = runningTimeLimits;
  return document("Lifetimes", "the constants of the code", [
    "This table lists what expires, wraps or accumulates in a fabric. Only the rows in bold need a person, and the status warns before their end. " +
      "The mark † stands for [a deletion by age](#deletions-by-age).",
    table(
      ["what", "lasts", "at its end"],
      lifetimes.map(({ what, lasts, end }) => [what, lasts, end]),
    ),
    "The certificates of the etcd that Heddle runs have no end. Heddle writes its log to standard error, so the service manager limits it. BIRD's log has a [fixed size](limits.md#bgp). " +
      "An ordinary node that vanishes stays in the catalog until you forget it, so machines that come and go should be [ephemeral](../guides/autoscaling.md).",
    "## Deletions by age",
    "A wrong clock deletes nothing. A server refuses a token that looks expired, but it deletes a record only when two clocks agree. The wall clock must be " +
      "past the record's end, and the servers must have run for the record's whole lifetime since it was written. The token therefore works again after the " +
      "clock is corrected. Leases, sessions, quarantines and TTLs of keys do not use the wall clock at all.",
    "A record can stay longer than its lifetime:",
    [
      "- Time in which no server runs does not count.",
      `- The elected server saves the running time after ${formatDuration(runningSaveMinMs)}, and then at growing intervals of up to ${formatDuration(runningSaveMaxMs)}. A restart loses the time since the last of these writes.`,
      "- The count is up to 3% too low, and most deletions are checked once per hour.",
      "- Records begin to age again after the restore of a backup, and in another store. A node's key from an old backup is therefore accepted again for that time, unless you revoke the node.",
    ].join("\n"),
    "A token keeps the expiry that the server's clock gave it. Replace a token that was created while that clock was wrong.",
  ]);
}
