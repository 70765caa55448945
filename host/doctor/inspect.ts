/** Runs all checks in parallel. A check that fails or times out has the state `unknown` and does not affect the others. */

import { messageOf } from "../../base/errors/index.ts";
import { type Problem, traitsOf } from "../../base/problems/index.ts";
import { formatDuration } from "../../base/text/index.ts";
import type { Check, HostProblem } from "./check.ts";
import { checks } from "./checks/index.ts";
import type { HostView } from "./host-view.ts";
import type { HostUses } from "./uses.ts";

export interface CheckReport {
  readonly name: string;
  /** `unknown` means that the facts are not available on this host or to this user. */
  readonly state: "ok" | "problem" | "unknown";
  readonly problems: readonly HostProblem[];
  /** Why the check, or a part of it, could not be made. Absent if it does not apply to this host. */
  readonly reason?: string;
}

/** Timeout of a check; each program that it runs has half of it. */
export const checkTimeoutMs = 10_000;

export async function inspect(
  host: HostView,
  uses: HostUses,
  // biome-ignore lint/suspicious/noExplicitAny: as in the list
  list: readonly Check<any>[] = checks,
): Promise<readonly CheckReport[]> {
  const reports = await Promise.all(list.map((check) => run(check, host, uses)));
  const found = new Set(reports.flatMap(({ problems }) => problems.map(({ code }) => code)));
  const isCause = ({ code }: Problem) => !traitsOf(code).explainedBy?.some((cause) => found.has(cause));
  return reports.map((report) => ({ ...report, problems: report.problems.filter(isCause) }));
}

async function run<Facts>(check: Check<Facts>, host: HostView, uses: HostUses): Promise<CheckReport> {
  const { name, needsRoot = false } = check;
  const unknown = (reason: string): CheckReport => ({ name, state: "unknown", problems: [], reason });
  if (needsRoot && !host.isRoot) return unknown("only root can read it");
  const late = Promise.withResolvers<"late">();
  const timer = setTimeout(() => late.resolve("late"), checkTimeoutMs);
  try {
    const facts = await Promise.race([check.read(host, uses), late.promise]);
    if (facts === "late") return unknown(`it took more than ${formatDuration(checkTimeoutMs)}`);
    if (facts === undefined && check.whyUnknown) return unknown(check.whyUnknown(host));
    if (facts === undefined) return { name, state: "unknown", problems: [] };
    const problems = check.judge(facts, uses);
    const reason = check.whyPartial?.(facts);
    if (problems.length > 0) return { name, state: "problem", problems, ...(reason && { reason }) };
    return reason === undefined ? { name, state: "ok", problems } : unknown(reason);
  } catch (error) {
    return unknown(messageOf(error));
  } finally {
    clearTimeout(timer);
  }
}
