/** A problem of a tenant on its way to a reader, and the rules that apply to all of them. Pure. */
import type { Advice, ProblemCode } from "../../../base/problems/index.ts";
import { someOf } from "../../../base/text/index.ts";
import type { Rights } from "../../../registry/index.ts";
import { sightOf } from "./problem-table.ts";

/** Returns true if a token could also learn the fact from another route. */
export type Permission = (rights: Rights) => boolean;

export interface Finding extends Advice {
  readonly needs?: readonly Permission[];
}

/** Problems of one kind that are listed. The others are counted. */
const listedMax = 20;

export function readsService(name: string): Permission {
  return (rights) => rights.allows("service", name, "read");
}

export function readsNode(name: string): Permission {
  return (rights) => rights.allows("node", name, "read");
}

/** For a text of a node, which may name any service of the tenant. */
export function readsAllServices(tenant: string): Permission {
  const prefix = `${tenant}-`;
  return (rights) =>
    [prefix, ...rights.rules.flatMap(({ resource, name }) => (resource === "service" ? name : []))]
      .filter((name) => name.toLowerCase().startsWith(prefix))
      // A rule for the exact name must not cover up a rule for the prefix.
      .every((name) => readsService(name)(rights) && readsService(`${name}\0`)(rights));
}

export const readsTokens: Permission = (rights) =>
  rights.tenant === undefined
    ? rights.allows("acl", "", "read")
    : rights.spec.narrowed?.limits.acl !== "deny";

/** Returns the table's sentence about these entries, or nothing if it has none. */
export function aboutEntries(code: string, names: readonly string[] | string): Advice[] {
  const sight = sightOf(code);
  if (sight.kind !== "own" || !sight.summary || !sight.fix || names.length === 0) return [];
  return [
    { summary: sight.summary(typeof names === "string" ? names : someOf(names.toSorted())), fix: sight.fix },
  ];
}

/** Takes a problem that was built from the tenant's entries alone, and gives it a fix for the team. */
export function forTeam({ code, summary, fix }: Advice & { readonly code: ProblemCode | string }): Advice[] {
  const sight = sightOf(code);
  return sight.kind === "own" ? [{ summary, fix: sight.fix ?? fix }] : [];
}

/** Filters before it cuts the lists, so that no count tells of a hidden entry. */
export function shownTo(rights: Rights, kinds: readonly (readonly Finding[])[]): Advice[] {
  const seen = kinds.map((all) => all.filter(({ needs = [] }) => needs.every((allows) => allows(rights))));
  const leftOut = seen.reduce((sum, { length }) => sum + Math.max(0, length - listedMax), 0);
  return [
    ...seen.flatMap((all) => all.slice(0, listedMax)).map(({ summary, fix }) => ({ summary, fix })),
    ...(leftOut > 0 ? [{ summary: `further problems: ${leftOut}`, fix: "solve those above first" }] : []),
    ...(seen.flat().length < kinds.flat().length ? [hidden] : []),
  ];
}

const hidden: Advice = {
  summary: "some problems are hidden from this token",
  fix: "use a token that may read the tenant's services, nodes and tokens",
};
