/** The row `consul` of `heddle status`: the side that is the authority, and the next step. Pure. */
import { type ComponentStatus, statusRow } from "../../../api/index.ts";
import type { Fault } from "../../../base/errors/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { isHeld, type Stage } from "../messages.ts";

export interface MoveFacts {
  readonly stage: Stage;
  readonly round: number;
  readonly wasAborted: boolean;
  /** The host has held requests for longer than a switch may last. */
  readonly isOverdue: boolean;
  /** The host has followed a later order than the servers know. */
  readonly isAhead: boolean;
  /** The reason why the host has not carried out its order. */
  readonly failure: Fault | undefined;
  /** The registrations that cannot be copied. */
  readonly obstacles: readonly string[];
}

export function moveRow(facts: MoveFacts): ComponentStatus {
  const { stage, round, wasAborted } = facts;
  const aborted = wasAborted ? "the last switch was aborted; " : "";
  const [lead = "", next = ""] = {
    beside: [
      `${aborted}Consul is the authority, and Heddle has spare ports`,
      round === 0
        ? "next, run `heddle consul import --dry-run` on a server"
        : "next, run `heddle consul switch` on a server",
    ],
    switching: ["the site is switching to Heddle, and this host holds requests", ""],
    returning: ["the site is switching back to Consul, and this host holds requests", ""],
    switched: [
      `${aborted}Heddle is the authority`,
      "next, run `heddle consul finish`, or return with `heddle consul switch --back`",
    ],
    finished: ["Heddle is the authority, and the move is finished", ""],
  }[stage];
  return statusRow("consul", problemsOf(facts), { lead, ok: next, details: { stage, round } });
}

function problemsOf({ stage, isOverdue, isAhead, failure, obstacles }: MoveFacts): Problem[] {
  const code = "consul-move-stuck";
  if (isAhead) return [{ code, facts: { kind: "ahead" } }];
  if (isHeld(stage) && isOverdue) return [{ code, facts: { kind: "undecided" } }];
  if (failure) return [{ code, facts: { kind: "failed", summary: failure.summary, fix: failure.fix } }];
  return obstacles.length > 0 ? [{ code: "consul-copy-incomplete", facts: { obstacles } }] : [];
}
