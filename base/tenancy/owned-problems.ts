/**
 * Makes a tenant's words from the problems that it owns. Pure. Always holds: a problem with an entry gives nothing but that
 * entry, and a code whose declaration lacks `forOwner` gives nothing at all.
 */
import { type Advice, type OwnedProblem, type Problem, traitsOf, wordsOf } from "../problems/index.ts";
import { someOf } from "../text/index.ts";

/** The part of the fabric on which the problems of one tenant may depend. */
export interface TenantScope {
  readonly name: string;
  readonly createdAtMs: number;
  /** Returns false for the machine of another tenant. */
  seesNode(node: string): boolean;
  /** Returns true for its machines, and for the nodes with its containers or services. */
  usesNode(node: string): boolean;
}

/** Returns the problems of one owner by code. Within a code, the entries become one problem, which comes first. */
export function problemsByCode(own: readonly OwnedProblem[]): OwnedProblem[][] {
  return [...Map.groupBy(own, ({ code }) => code)].map(([code, alike]) => {
    const named = alike.filter(({ entry }) => entry !== undefined);
    const entries = [...new Set(named.flatMap(({ entry }) => entry ?? []))].toSorted();
    const mentions = named.flatMap((each) => each.mentions ?? []);
    return [
      ...(code && named.length > 0 ? [{ code, entry: someOf(entries), mentions }] : []),
      ...alike.filter(({ entry }) => entry === undefined),
    ];
  });
}

export function wordsForOwner(problem: OwnedProblem): Advice | undefined {
  const { code, entry } = problem;
  const words = code === undefined ? {} : traitsOf(code).forOwner;
  if (entry !== undefined) return words?.summary && { summary: words.summary(entry), fix: words.fix };
  if (!words || words.summary) return undefined;
  const { summary, fix } = wordsOf(problem as Problem | Advice);
  return { summary, fix: words.fix ?? fix };
}
