/** Chooses the problems that a running server reports about its member and the cluster. */

import type { Fault } from "../../../../base/errors/index.ts";
import type { Problem } from "../../../../base/problems/index.ts";
import { besideMoved, missingAddress, movedAway, outdatedAddress } from "./address-problems.ts";
import type { ClusterView } from "./cluster-view.ts";
import type { LocalMember } from "./local-member.ts";
import {
  besideRunning,
  clusterProblems,
  differentData,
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
  const own = (problem: Problem | undefined) => (problem ? [{ ...problem, subject: record.name }] : []);
  const failing = (facts: Fault | undefined) => own(facts && { code: "etcd-step-failing", facts });
  const final = recordProblem(record, isDataLost);
  if (final) return [final];
  const { listenAddress: address, isAddressMissing } = local;
  // The others cannot be judged from here.
  if (isAddressMissing) return own(missingAddress(address, fixedBy));
  const adrift = lastView && movedAway(lastView, record, address);
  if (adrift && failure === undefined) return own(adrift);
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
  if (record.phase === "joining") return [...own({ code: "etcd-joining", facts: why }), ...others];
  const { programProblem } = steward;
  const { disk } = evidence;
  const ofDisk = { name: record.name, directory: path };
  return [
    ...(disk === "ok"
      ? []
      : own({ code: disk === "slow" ? "etcd-disk-slow" : "etcd-disk-stalled", facts: ofDisk })),
    ...(isFailing ? failing(why) : []),
    ...cluster,
    ...own(outdatedAddress(record, true)),
    ...failing(local.access.failure),
    ...own(programProblem && { code: "etcd-no-program", facts: programProblem }),
  ];
}
