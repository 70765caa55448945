/** The row `links` of `heddle status`, on servers and agents. A datacenter without links has none. */
import { type ComponentStatus, statusRow } from "../../api/index.ts";
import type { ProblemCode } from "../../base/problems/index.ts";
import type { LinkSummary } from "../../control/index.ts";

const namedMax = 3;

/** @param skippedTargets failover targets that cannot work */
export function linksComponents(
  links: readonly LinkSummary[],
  skippedTargets: readonly string[] = [],
): readonly ComponentStatus[] {
  if (links.length === 0) return [];
  const states = links.map(({ name, state }) => `${name} ${state}`).join(", ");
  const problem = (code: ProblemCode, summary: string) => ({ code, summary, fix: "see `heddle link ls`" });
  const isBroken = links.some(({ state }) => state !== "connected");
  const problems = [
    ...(isBroken ? [problem("link-broken", states)] : []),
    ...links
      .filter(({ leftOutCount }) => leftOutCount > 0)
      .map((link) => problem("link-collision", leftOutText(link))),
    ...skippedTargets.map((target) =>
      problem("failover-unknown", `unknown target in heddle-failover of service ${target}`),
    ),
  ];
  return [statusRow("links", problems, { ...(!isBroken && { lead: states }), details: { links } })];
}

function leftOutText({ name, leftOut, leftOutCount }: LinkSummary): string {
  const more = leftOutCount > namedMax ? ` and ${leftOutCount - namedMax} more` : "";
  return `instances of datacenter ${name} are left out, because their addresses collide with local ones: ${leftOut.slice(0, namedMax).join(", ")}${more}`;
}
