/** Chooses the problems that a running server reports about its member and the cluster. */
import { type Fault, prefixed } from "../../../../base/errors/index.ts";
import { type Problem, type ProblemCode, problemOfFault } from "../../../../base/problems/index.ts";
import { besideMoved, missingAddress, movedAway, outdatedAddress } from "./address-problems.ts";
import type { ClusterView } from "./cluster-view.ts";
import type { LocalMember } from "./local-member.ts";
import {
  besideRunning,
  clusterProblems,
  differentData,
  diskProblems,
  recordProblem,
  stalledJoin,
  startProblem,
} from "./problems.ts";
import type { Steward } from "./steward.ts";

export const failedStartsMax = 3;

/** Why the last pass has not done its work, and since when passes have not. */
export interface Blocked {
  readonly why: Fault;
  readonly sinceMs: number;
}

/** The most urgent one comes first. `fixedBy` is the setting that names the host's address, and `running` has the servers that run. */
export function memberProblems(
  local: LocalMember,
  steward: Steward,
  lastView: ClusterView | undefined,
  fixedBy: string | undefined,
  blocked: Blocked | undefined,
  running: readonly string[],
): readonly Problem[] {
  const { record, options, failure, failedStarts, isDataLost } = local;
  const { path } = options.directory;
  const own = (code: ProblemCode, fault: Fault) => [{ ...problemOfFault(code, fault), subject: record.name }];
  const final = recordProblem(record, isDataLost);
  if (final) return [final];
  const { listenAddress: address, isAddressMissing } = local;
  // The others cannot be judged from here.
  const adrift = isAddressMissing
    ? missingAddress(address, fixedBy)
    : lastView && movedAway(lastView, record, address);
  if (adrift && (isAddressMissing || failure === undefined)) return [{ ...adrift, subject: record.name }];
  const { why = { summary: "it waits for its turn" }, sinceMs = Number.POSITIVE_INFINITY } = blocked ?? {};
  const isFailing = options.clock.monotonicMs() - sinceMs > options.limits.changeMs;
  const evidence = steward.evidence.current;
  const found = lastView
    ? clusterProblems(lastView, record, evidence, steward.installed, local.process.isReplaced)
    : [];
  const beside = besideRunning(found, running, record.name);
  const cluster = lastView ? besideMoved(beside, lastView, (name) => local.access.claimOf(name)) : beside;
  if (lastView && steward.isLearnerLate) cluster.push(...stalledJoin(lastView));
  if (lastView && steward.isDiverged && !cluster.includes(differentData)) cluster.push(differentData);
  const others = cluster.filter(({ subject }) => subject !== record.name);
  if (failure !== undefined)
    return [startProblem(record, failure, failedStarts >= failedStartsMax, path), ...others];
  if (record.phase === "joining")
    return [...own("etcd-joining", prefixed("this server is joining etcd: ", why)), ...others];
  const outdated = outdatedAddress(record, true);
  const { programProblem } = steward;
  return [
    ...diskProblems(record, evidence, path),
    ...(isFailing ? own("etcd-step-failing", why) : []),
    ...cluster,
    ...(outdated ? [{ ...outdated, subject: record.name }] : []),
    ...(local.access.failure ? own("etcd-step-failing", local.access.failure) : []),
    ...(programProblem
      ? own("etcd-no-program", prefixed("etcd runs, but a restart would fail to ", programProblem))
      : []),
  ];
}
