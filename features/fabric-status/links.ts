/** Examines the links to other datacenters, as the responding server sees them. Pure. */
import type { FabricProblem } from "../../api/index.ts";
import type { LinkStatus } from "../../control/index.ts";
import type { Findings } from "./findings.ts";

export function examineLinks(all: readonly LinkStatus[], nowMs: number): Findings<"links"> {
  const since = ({ state, ageMs }: LinkStatus) =>
    state === "connected" || ageMs === undefined ? {} : { sinceMs: Math.round(nowMs - ageMs) };
  const problemOf = (link: LinkStatus): FabricProblem => ({
    code: "link-broken",
    kind: "link",
    subject: link.name,
    summary: `the link to datacenter ${link.name} is ${link.state}${link.error ? `: ${link.error}` : ""}`,
    fix:
      link.state === "refused"
        ? "remove the link, and add it again with a new token of that datacenter"
        : `check its servers (${link.servers.join(", ")}) and the network to them; see \`heddle link ls\``,
    ...since(link),
  });
  return {
    links: all.map((link) => {
      const { name, state, services, roundTripMs } = link;
      return { name, state, services, ...(roundTripMs !== undefined && { roundTripMs }), ...since(link) };
    }),
    problems: all.filter(({ state }) => state !== "connected").map(problemOf),
  };
}
