/** The problems of sets, for the row `sets` of `heddle status` and for their tenants. Pure. */
import { type ComponentStatus, problemRows } from "../../api/index.ts";
import type { OwnedProblem, Problem } from "../../base/problems/index.ts";
import { ago, count } from "../../base/text/index.ts";
import { nearEnd } from "../../daemon/process/index.ts";
import type { RegistryReads } from "../../registry/index.ts";
import { accessorOf, currentReport, type StoredSet } from "./records.ts";

type Tokens = Pick<RegistryReads["acl"]["tokens"], "get">;

/** The servers restore a set with the rights of the token that applied it. */
function tokenProblems(set: string, accessor: string, tokens: Tokens, nowMs: number): Problem[] {
  const token = tokens.get(accessor);
  const leftMs =
    token?.expiresAtMs === undefined
      ? undefined
      : nearEnd({ ...token, expiresAtMs: token.expiresAtMs }, nowMs);
  if (leftMs === undefined) return [];
  return [{ code: "acl-token-expiring", subject: set, facts: { kind: "set", set, leftMs } }];
}

/** The cause of a failed restore may name entries of others, so the owner learns only the set. */
export function ownedProblems(
  sets: ReadonlyMap<string, StoredSet>,
  { tenancy, acl }: Pick<RegistryReads, "tenancy" | "acl">,
  nowMs: number,
): OwnedProblem[] {
  return [...sets].flatMap(([name, set]) => {
    const found: Problem[] =
      set.currentReport.problem === undefined
        ? tokenProblems(name, set.accessor, acl.tokens, nowMs)
        : [{ code: "set-not-restored", facts: { kind: "own", name } }];
    return found.map((problem) => ({ ...problem, tenant: tenancy.ofName(name) }));
  });
}

/** `records` are those of records.ts, by their key after `sets/`. */
export function setsComponent(
  records: ReadonlyMap<string, string>,
  tokens: Tokens,
  nowMs: number,
): readonly ComponentStatus[] {
  const sets = [...records].flatMap(([key, text]) => {
    const [kind, name = "", part] = key.split("/");
    return kind === "declared" && part === undefined
      ? [{ name, text, ...currentReport(text, records.get(`reports/${name}`)) }]
      : [];
  });
  if (sets.length === 0) return [];
  const failed = sets.flatMap(({ name, problem: error }) => (error ? { name, error } : []));
  if (failed.length > 0)
    return problemRows("sets", [{ code: "set-not-restored", facts: { kind: "all", failed } }]);
  const ending = sets.flatMap(({ name, text }) => tokenProblems(name, accessorOf(text), tokens, nowMs));
  if (ending.length > 0) return problemRows("sets", ending);
  const [last] = sets
    .flatMap(({ name, restored }) => (restored ? { name, ...restored } : []))
    .toSorted((a, b) => b.atMs - a.atMs);
  const note = last ? `; restored ${last.members} of set ${last.name} ${ago(nowMs - last.atMs)}` : "";
  return [{ name: "sets", state: "ok", summary: `${count(sets.length, "set")} as declared${note}` }];
}
