/** Combines the results of a command on the server and on the hosts. Pure. */
import type { HostReport, Outcome } from "../messages.ts";
import type { Copy } from "./copy-entries.ts";

/** Entries of each kind and action that an outcome names, and findings of each kind. */
const namedMax = 1000;
const first = <T>(items: readonly T[]) => items.slice(0, namedMax);

export function summaryOf(copy: Copy, reports: ReadonlyMap<string, HostReport>): Omit<Outcome, "stage"> {
  const ofHosts = [...reports].flatMap(([node, { survey }]) =>
    (survey?.differences ?? []).map((difference) => ({ prefix: `${node}/`, ...difference })),
  );
  const all = [...copy.differences.map((difference) => ({ prefix: "", ...difference })), ...ofHosts];
  const differences = [...Map.groupBy(all, ({ kind }) => kind)].map(([kind, parts]) => {
    const names = (action: "create" | "change" | "delete") =>
      parts.flatMap((part) => part[action].map((name) => part.prefix + name));
    const create = names("create");
    const change = names("change");
    const deleted = names("delete");
    const same = parts.reduce((sum, part) => sum + part.same, 0);
    const counts = { create: create.length, change: change.length, delete: deleted.length };
    return { kind, create: first(create), change: first(change), delete: first(deleted), same, counts };
  });
  const losses = [...Map.groupBy(copy.losses, ({ name }) => name).values()].flatMap(first);
  return { differences, obstacles: first(copy.obstacles), losses, notes: copy.notes };
}
