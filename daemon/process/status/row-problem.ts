/** Turns a status row of one process into a problem of the fabric. Pure. */
import type { FabricProblem, ProblemKind } from "../../../api/index.ts";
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
