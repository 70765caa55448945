/** A row of `heddle status`. One that is degraded or has failed lists its problems, and its summary is made from them. Pure. */
import { describeProblem, type Problem, type ShownProblem, shown } from "../../base/problems/index.ts";

interface RowBase {
  /** `store`, `registry`, `control`, `dns`, `health`, `overlay`, `ipam`, `cni`, … */
  readonly name: string;
  /** One sentence for operators. */
  readonly summary: string;
  /** Counters and details. JSON-safe. */
  readonly details?: Readonly<Record<string, unknown>>;
}

export type ComponentStatus = RowBase &
  (
    | { readonly state: "ok" | "starting"; readonly problems?: never }
    | { readonly state: "degraded" | "failed"; readonly problems: readonly ShownProblem[] }
  );

interface RowWords {
  /** The summary while there is no problem. */
  readonly ok?: string;
  /** Statements that begin the summary in either case. */
  readonly lead?: string;
  readonly details?: RowBase["details"];
}

export function statusRow(name: string, problems: readonly Problem[], words: RowWords = {}): ComponentStatus {
  return shownRow(name, problems.map(shown), words);
}

/** For the problems that another process has reported. */
export function shownRow(
  name: string,
  problems: readonly ShownProblem[],
  words: RowWords = {},
): ComponentStatus {
  const { ok = "", lead, details } = words;
  const text = problems.length > 0 ? problems.map(describeProblem).join(". Also, ") : ok;
  const summary = [lead, text].filter(Boolean).join("; ");
  const row = { summary, ...(details && { details }) };
  return problems.length > 0 ? { name, state: "degraded", ...row, problems } : { name, state: "ok", ...row };
}

/** Returns a row that exists only while it has a problem. */
export function problemRows(
  name: string,
  problems: readonly Problem[],
  details?: RowBase["details"],
): ComponentStatus[] {
  return problems.length > 0 ? [statusRow(name, problems, { details })] : [];
}

export function failedRow(name: string, problem: Problem): ComponentStatus {
  return { ...statusRow(name, [problem]), state: "failed", problems: [shown(problem)] };
}

/** The kinds of the problems of the fabric. Causes stand before their consequences. */
export const problemKinds = [
  "store",
  "server",
  "certificate",
  "node",
  "bgp",
  "path",
  "mtu",
  "link",
  "pool",
  "names",
  "backup",
  "component",
  "check",
] as const;
