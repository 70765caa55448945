/** The row `links` of `heddle status`, on servers and agents. A datacenter without links has none. */
import { type ComponentStatus, statusRow } from "../../api/index.ts";
import type { Problem, ProblemCode } from "../../base/problems/index.ts";
import type { LinkStatus, LinkSummary } from "../../control/index.ts";

const namedMax = 3;

/** @param skippedTargets failover targets that cannot work */
export function linksComponents(
  links: readonly (LinkSummary & Pick<LinkStatus, "unreachedServers">)[],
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
    ...links.flatMap(({ name, unreachedServers: unreached }) =>
      unreached ? oneServerProblem(name, unreached) : [],
    ),
    ...skippedTargets.map((target) =>
      problem("failover-unknown", `unknown target in heddle-failover of service ${target}`),
    ),
  ];
  return [statusRow("links", problems, { ...(!isBroken && { lead: states }), details: { links } })];
}

function oneServerProblem(datacenter: string, unreached: readonly string[]): Problem {
  return {
    code: "link-one-server",
    summary: `the link reaches only one server of datacenter ${datacenter}, and not ${unreached.join(", ")}`,
    fix: `in datacenter ${datacenter}, give each server its \`public-address\`, and open that TCP port`,
  };
}

function leftOutText({ name, leftOut, leftOutCount }: LinkSummary): string {
  const more = leftOutCount > namedMax ? ` and ${leftOutCount - namedMax} more` : "";
  return `instances of datacenter ${name} are left out, because their addresses collide with local ones: ${leftOut.slice(0, namedMax).join(", ")}${more}`;
}
