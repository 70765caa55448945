/** Finds pairs of running servers that do not reach each other. Each of the two reports the other's member as down. Pure. */
import type { FabricProblem } from "../../api/index.ts";
import { type FailingRow, fabricProblem } from "../../daemon/process/index.ts";
import type { ExpectedServer } from "../../daemon/server/index.ts";
import { etcdPorts } from "../../store/index.ts";
import { earliest } from "./findings.ts";

export interface CutLinks {
  readonly problems: readonly FabricProblem[];
  /** Returns true if the row follows from one of the problems. */
  explain(row: FailingRow): boolean;
  /** Returns true if one of the problems is between these two machines. */
  separate(one: string, other: string): boolean;
}

/** A server publishes its rows through the store, so two servers that report each other both run. */
export function cutLinks(servers: readonly ExpectedServer[]): CutLinks {
  // A member without a leader has the same code. All releases tell the two apart by these words.
  const silenceOf = (other: ExpectedServer, { rows = [] }: ExpectedServer) =>
    rows.find(
      ({ code, subject, summary }) =>
        code === "etcd-member-down" &&
        subject === other.name.toLowerCase() &&
        summary.endsWith("does not answer"),
    );
  const cuts = servers.flatMap((one, at) =>
    servers.slice(at + 1).flatMap((other) => {
      const rows = [silenceOf(one, other), silenceOf(other, one)].flatMap((row) => row ?? []);
      return rows.length === 2 ? [{ one, other, rows }] : [];
    }),
  );
  const names = new Set(cuts.flatMap(({ rows }) => rows.map(({ subject }) => subject)));
  return {
    problems: cuts.map(({ one, other, rows }) =>
      fabricProblem({
        code: "servers-apart",
        facts: { one: one.name, other: other.name, ports: etcdPorts },
        kind: "server",
        subject: `${one.name}, ${other.name}`,
        ...earliest(rows),
      }),
    ),
    explain: ({ code, subject }) => code === "etcd-member-down" && names.has(subject),
    separate: (...ends) =>
      cuts.some(({ rows }) => rows.every(({ subject }) => ends.some((end) => end.toLowerCase() === subject))),
  };
}
