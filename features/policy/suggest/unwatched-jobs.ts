/**
 * Finds the jobs of which no whole run was watched. A job is a workload whose containers have all ended. Conntrack forgets
 * a connection within two minutes, and a reset one within ten seconds, so the policies of the job and of the services that
 * worked for it may lack rules. Pure.
 */
import type { Flow, LabelledContainer } from "../../../api/index.ts";
import { type Choice, isChosen } from "./suggest-policies.ts";
import { listed, type Workload, workloadsOf } from "./workloads.ts";

/** The longest time for which conntrack lists a closed connection. */
const lookBackMs = 120_000;
/** A container that ended before this is not mentioned. */
const mentionedMs = 3_600_000;

const fix = "use --for, and run the job again once this command says that it is watching";

/**
 * An old run is a gap if the policies rest on it, or if the user has asked for it. After a watch it is only a warning,
 * because a service that was removed looks the same.
 */
export function unwatchedJobs(
  { containers, flows }: { containers: readonly LabelledContainer[]; flows: readonly Flow[] },
  choice: Choice,
  { beginMs, isWatch }: { beginMs: number; isWatch: boolean },
): { readonly gaps: readonly string[]; readonly warnings: readonly string[] } {
  const startedSince = ({ members }: Workload, atMs: number) =>
    members.some(({ startedAtMs = 0 }) => startedAtMs >= atMs);
  const jobs = workloadsOf(containers).filter(
    (job) =>
      !job.pod &&
      job.identity.length > 0 &&
      job.members.every(({ hasEnded }) => hasEnded) &&
      job.members.some((each) => isChosen(each, choice) && (each.endedAtMs ?? 0) > beginMs - mentionedMs) &&
      !startedSince(job, beginMs),
  );
  const active = new Set(flows.flatMap(({ from, to }) => [from.container, to.container]));
  const isAskedFor = choice.names.length > 0 || Object.keys(choice.labels).length > 0;
  const isGap = (job: Workload) =>
    !isWatch &&
    !startedSince(job, beginMs - lookBackMs) &&
    (isAskedFor || job.members.some(({ name }) => active.has(name)));
  const sentence = (some: readonly Workload[], words: (names: string) => string) =>
    some.length > 0 ? [words(listed(some.flatMap(({ members }) => members.map(({ name }) => name))))] : [];
  return {
    gaps: sentence(
      jobs.filter(isGap),
      (names) => `the run of ${names} began too long ago to know all its connections; ${fix}`,
    ),
    warnings: sentence(
      jobs.filter((job) => !isGap(job)),
      (names) => `no whole run of ${names} was watched, so connections may be missing; ${fix}`,
    ),
  };
}
