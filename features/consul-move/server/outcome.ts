/** Combines the results of a command on the server and on the hosts. Pure. */
import type { Difference, Findings, HostReport, Outcome, Stage } from "../messages.ts";
import type { Copy } from "./copy-entries.ts";

/** Entries of each kind and action that an outcome names, and findings of each kind. */
const namedMax = 1000;

export function outcomeOf(
  stage: Stage,
  copy: Copy,
  ofSite: Findings,
  reports: ReadonlyMap<string, HostReport>,
  heldMs: number | undefined,
): Outcome {
  const ofHosts = [...reports].flatMap(([node, { survey }]) =>
    (survey?.differences ?? []).map((difference) => ({ prefix: `${node}/`, difference })),
  );
  const all = [...copy.differences.map((difference) => ({ prefix: "", difference })), ...ofHosts];
  const differences = [...Map.groupBy(all, ({ difference }) => difference.kind)].map(([kind, parts]) => {
    const names = (action: Exclude<keyof Difference, "kind" | "same">) =>
      parts.flatMap(({ prefix, difference }) => difference[action].map((name) => prefix + name));
    const create = names("create");
    const change = names("change");
    const deleted = names("delete");
    return {
      kind,
      create: create.slice(0, namedMax),
      change: change.slice(0, namedMax),
      delete: deleted.slice(0, namedMax),
      same: parts.reduce((sum, { difference }) => sum + difference.same, 0),
      counts: { create: create.length, change: change.length, delete: deleted.length },
    };
  });
  const losses = Map.groupBy([...copy.losses, ...ofSite.losses], ({ name }) => name);
  return {
    stage,
    differences,
    obstacles: [...copy.obstacles, ...ofSite.obstacles].slice(0, namedMax),
    losses: [...losses.values()].flatMap((all) => all.slice(0, namedMax)),
    notes: copy.notes,
    heldMs,
  };
}
