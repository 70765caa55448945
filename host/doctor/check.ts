/**
 * A check for one common problem: a host setting or program that prevents Heddle from working. `read` collects facts
 * and changes nothing; `judge` is pure. To add a check, create one file in `checks/` and add one line to its list.
 */
import type { Cidr } from "../../base/addr/index.ts";
import type { Problem, ShownProblem } from "../../base/problems/index.ts";
import type { HostView } from "./host-view.ts";
import type { HostUses } from "./uses.ts";

export type Command = readonly string[];

export interface Fix {
  readonly commands: readonly Command[];
  /** Commands that undo `commands`, in this order. */
  readonly reverse: readonly Command[];
}

/** A problem of the host. Its fix is one shell command line, if one is safe to paste. */
export type HostProblem = Problem & {
  /** Present if `heddle doctor --fix` may apply it: it can be undone and does not affect other programs. */
  readonly safeFix?: Fix;
  /** The destinations of routes that this gateway cannot forward to. */
  readonly blockedRanges?: readonly Cidr[];
};

export interface Check<Facts> {
  /** Name in the `--json` output. */
  readonly name: string;
  /** True if only root can read the facts. */
  readonly needsRoot?: boolean;
  /** Returns undefined when the facts are not available on this host or to this user. */
  read(host: HostView, uses: HostUses): Promise<Facts | undefined> | Facts | undefined;
  /** Returns why `read` found no facts. Absent if that means that the check does not apply to this host. */
  whyUnknown?(host: HostView): string;
  /** Returns which part of the facts could not be read. */
  whyPartial?(facts: Facts): string | undefined;
  judge(facts: Facts, uses: HostUses): readonly HostProblem[];
}

/** Returns a problem in the form of `heddle doctor --json`. */
export function obstacleOf(check: string, { code, summary, fix: cure }: ShownProblem, fixable = false) {
  return { code, check, summary, cure, fixable };
}
