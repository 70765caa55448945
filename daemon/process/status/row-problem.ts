/** Turns a status row of one process into a problem of the fabric. Pure. */
import type { FabricProblem, ProblemKind } from "../../../api/index.ts";
import type { FailingRow } from "./row-watch.ts";

/** Any other row has the kind `component`, so a new part needs no entry. */
const kindOfRow: ReadonlyMap<string, ProblemKind> = new Map([
  ["store", "store"],
  ["recovery", "store"],
  ["server", "server"],
  ["https", "certificate"],
  ["bgp", "bgp"],
  ["paths", "path"],
  ["links", "link"],
  ["names", "names"],
]);

/** Summaries and errors read `<cause>; <what to do>`, and the second part begins with a verb. */
const advice =
  /; (?=(?:add|allow|check|choose|close|correct|delete|free|give|grant|install|let|make|raise|recreate|register|remove|replace|restore|run|see|set|start|stop|upgrade|use) )/;

/** @param where completes "… on", for example `node h1` */
export function rowProblem(row: FailingRow, where: string, node?: string): FabricProblem {
  const { name, summary, sinceMs } = row;
  const at = row.fix === undefined ? summary.search(advice) : -1;
  return {
    kind: kindOfRow.get(name) ?? "component",
    subject: name,
    ...(node !== undefined && { node }),
    summary: `${name} on ${where}: ${at < 0 ? summary : summary.slice(0, at)}`,
    fix: row.fix ?? (at < 0 ? "run `heddle status` and `heddle doctor` there" : summary.slice(at + 2)),
    ...(sinceMs !== undefined && { sinceMs }),
  };
}
