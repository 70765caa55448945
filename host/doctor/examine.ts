/** Runs all checks on this host, with or without a running Heddle, and applies fixes on request. */
import { type Problem, type ProblemCode, shown, wordsOf } from "../../base/problems/index.ts";
import { asideNotes } from "./aside-notes.ts";
import { obstacleOf } from "./check.ts";
import { type AppliedFix, applyFixes } from "./fixes.ts";
import { fragmentNotes } from "./fragment-notes.ts";
import { systemHost } from "./host-view.ts";
import { inspect } from "./inspect.ts";
import { defaultUses, type HostUses } from "./uses.ts";

export interface ExamineOptions {
  readonly dataDir: string;
  /** As reported by the running agent; absent if none runs. */
  readonly uses?: HostUses;
  /** Heddle's processes on this host, whose ports are no conflict. */
  readonly pids: readonly number[];
  /** Port for agents, if a server runs in a process of its own. */
  readonly controlPort?: number;
  readonly isControlDualStack?: boolean;
  /** True if the data directory has a member of etcd, or an invitation. */
  readonly runsEtcd?: boolean;
  readonly fix: boolean;
}

export interface Examination {
  /** Remaining problems. `obstacles` and `cure` are released keys of the `--json` output. */
  readonly obstacles: readonly {
    readonly code: ProblemCode;
    readonly summary: string;
    readonly cure: string;
    readonly check: string;
    readonly fixable: boolean;
  }[];
  readonly unknown: readonly { readonly check: string; readonly reason: string }[];
  readonly fixed: readonly AppliedFix[];
  /** Remarks and suggestions, which are no problems. */
  readonly notes: readonly string[];
}

/** A fix can uncover a further problem, such as a second rule that drops the same packet. */
const roundsMax = 3;

export async function examineHost(options: ExamineOptions): Promise<Examination> {
  const {
    dataDir,
    uses = defaultUses(dataDir),
    pids,
    controlPort,
    isControlDualStack,
    runsEtcd,
    fix,
  } = options;
  const host = systemHost();
  const used = {
    ...uses,
    pids: [...new Set([...uses.pids, ...pids])],
    ...(controlPort && { controlPort }),
    ...(isControlDualStack && { isControlDualStack }),
    ...(runsEtcd && { runsEtcd }),
  };
  let reports = await inspect(host, used);
  const fixed: AppliedFix[] = [];
  for (let round = 0; fix && round < roundsMax; round++) {
    const isNew = (problem: Problem) => !fixed.some(({ summary }) => summary === wordsOf(problem).summary);
    const applied = applyFixes(dataDir, reports.flatMap((report) => report.problems).filter(isNew));
    if (applied.length === 0) break;
    fixed.push(...applied);
    // The agent sent its probes before the fixes.
    const { probes: _, ...afterFixes } = used;
    reports = await inspect(host, afterFixes);
  }
  return {
    obstacles: reports.flatMap(({ name, problems }) =>
      problems.map((each) => obstacleOf(name, shown(each), each.safeFix !== undefined)),
    ),
    unknown: reports.flatMap(({ name, reason }) => (reason === undefined ? [] : [{ check: name, reason }])),
    fixed,
    notes: [...fragmentNotes(host, used), ...asideNotes(used)],
  };
}
