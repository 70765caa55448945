/** The row `consul` of `heddle status`: the side that is the authority, and the next step. Pure. */
import { type ComponentStatus, statusRow } from "../../../api/index.ts";
import type { Fault } from "../../../base/errors/index.ts";
import { type Problem, problemOfFault } from "../../../base/problems/index.ts";
import { isHeld, type Stage } from "../messages.ts";

export interface MoveFacts {
  readonly stage: Stage;
  readonly round: number;
  readonly isRedirected: boolean;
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
  const { stage, round, isRedirected, wasAborted } = facts;
  const aborted = wasAborted ? "the last switch was aborted; " : "";
  const passes = isRedirected
    ? "this host answers DNS and passes HTTP on to Consul"
    : "Heddle has spare ports";
  const [lead = "", next = ""] = {
    beside: [
      `${aborted}Consul is the authority, and ${passes}`,
      round === 0
        ? "next, run `heddle consul import --dry-run` on a server"
        : "next, run `heddle consul switch` on a server",
    ],
    switching: ["the site is switching to Heddle, and this host holds requests", ""],
    returning: ["the site is switching back to Consul, and this host holds requests", ""],
    switched: [
      `${aborted}Heddle is the authority`,
      "next, stop Consul on all hosts and run `heddle consul finish`, or return with `heddle consul switch --back`",
    ],
    finished: ["Heddle is the authority, and the move is finished", ""],
  }[stage];
  return statusRow("consul", problemsOf(facts), { lead, ok: next, details: { stage, round, isRedirected } });
}

function problemsOf({ stage, isOverdue, isAhead, failure, obstacles }: MoveFacts): Problem[] {
  const code = "consul-move-stuck";
  if (isAhead) {
    const summary =
      "the servers know an earlier stage of the move, as after a restore, and may refuse writes";
    return [
      {
        code,
        summary,
        fix: "run `heddle consul switch --dry-run` on a server, which records the hosts' stage",
      },
    ];
  }
  if (isHeld(stage) && isOverdue) {
    const summary = "no server has told this host the decision, so its requests fail";
    return [{ code, summary, fix: "restore its connection to the servers, and their quorum" }];
  }
  if (failure) return [problemOfFault(code, failure)];
  const [first, ...more] = obstacles;
  if (first === undefined) return [];
  const summary = `${more.length > 0 ? "some registrations" : "a registration"} of Consul cannot be copied: ${first}`;
  return [
    {
      code: "consul-copy-incomplete",
      summary,
      fix: "`heddle consul import --dry-run` on a server lists all",
    },
  ];
}
