/** The result of examining one aspect of the fabric, and the functions that the aspects share. */
import type { FabricProblem, FabricStatus } from "../../api/index.ts";
import type { Problem } from "../../base/problems/index.ts";
import { fabricProblem } from "../../daemon/process/index.ts";

/** The aspect's fields of the status, with its problems and the facts that it lacks. */
export type Findings<Field extends keyof FabricStatus> = Pick<FabricStatus, Field> & {
  readonly problems: readonly FabricProblem[];
  readonly unobserved?: FabricStatus["unobserved"];
};

const hiddenSubjects = {
  checks: "hidden",
  names: "hidden",
  routers: "hidden routers",
  split: "hidden split services",
};

/** Stands for the problems that the caller's token may not read. */
export function hiddenProblem(facts: Problem<"hidden">["facts"]): FabricProblem {
  const kind = facts.kind === "checks" ? "check" : "names";
  return fabricProblem({ code: "hidden", facts, kind, subject: hiddenSubjects[facts.kind] });
}

/** Returns the optional field `sinceMs`, with the earliest time of the items. */
export function earliest(items: readonly { readonly sinceMs?: number | undefined }[]): { sinceMs?: number } {
  const sinceMs = items.reduce((min, item) => Math.min(min, item.sinceMs ?? min), Number.POSITIVE_INFINITY);
  return Number.isFinite(sinceMs) ? { sinceMs } : {};
}
