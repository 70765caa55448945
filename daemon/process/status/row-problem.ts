/** Makes the problems of the fabric's status: from a problem that this process has found, or from a row of any process. Pure. */
import type { FabricProblem, ProblemKind, ProblemPlace } from "../../../api/index.ts";
import { type Problem, shown } from "../../../base/problems/index.ts";
import type { FailingRow } from "./row-watch.ts";

/** Any other row has the kind `component`, so a new part needs no entry. */
const kindOfRow: ReadonlyMap<string, ProblemKind> = new Map([
  ["store", "store"],
  ["etcd", "store"],
  ["recovery", "store"],
  ["server", "server"],
  ["server count", "server"],
  ["settings", "server"],
  ["server clock", "server"],
  ["https", "certificate"],
  ["certificate files", "certificate"],
  ["join tokens", "certificate"],
  ["bgp", "bgp"],
  ["paths", "path"],
  ["links", "link"],
  ["names", "names"],
  ["upstream dns", "names"],
  ["conntrack", "node"],
  ["neighbours", "node"],
  ["address conflict", "node"],
  ["routing", "node"],
  ["clock", "node"],
]);

export function fabricProblem(found: Problem & ProblemPlace): FabricProblem {
  const { facts: _, ...place } = found as ProblemPlace & { readonly facts?: unknown };
  return { ...place, ...shown(found) };
}

/** @param where completes "… on", for example `node h1` */
export function rowProblem(row: FailingRow, where: string, node?: string): FabricProblem {
  const { name, code, summary, fix, sinceMs } = row;
  return {
    code,
    kind: kindOfRow.get(name) ?? "component",
    subject: name,
    ...(node !== undefined && { node }),
    summary: `${name} on ${where}: ${summary}`,
    fix,
    ...(sinceMs !== undefined && { sinceMs }),
  };
}
