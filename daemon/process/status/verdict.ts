/** Orders, counts and limits the problems of the fabric, and derives its state from them. Pure. */
import { type FabricProblem, type FabricStatus, problemKinds } from "../../../api/index.ts";
import { fabricStatusLimits } from "../limits.ts";

/** Returns the status with further problems. Within a kind the order stays. */
export function withProblems(status: FabricStatus, added: readonly FabricProblem[]): FabricStatus {
  const problemCounts = { ...status.problemCounts };
  for (const { kind } of added) problemCounts[kind] = (problemCounts[kind] ?? 0) + 1;
  const byKind = Map.groupBy([...status.problems, ...added], ({ kind }) => kind);
  // A later server may know further kinds.
  const kinds = new Set([...problemKinds, ...byKind.keys()]);
  const problems = [...kinds].flatMap(
    (kind) => byKind.get(kind)?.slice(0, fabricStatusLimits.problemsPerKindMax) ?? [],
  );
  return { ...status, state: problems.length > 0 ? "degraded" : status.state, problems, problemCounts };
}
