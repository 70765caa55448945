/** Examines the links to other datacenters, as the responding server sees them. Pure. */
import type { LinkStatus } from "../../control/index.ts";
import { fabricProblem } from "../../daemon/process/index.ts";
import type { Findings } from "./findings.ts";

export function examineLinks(all: readonly LinkStatus[], nowMs: number): Findings<"links"> {
  const since = ({ state, ageMs }: LinkStatus) =>
    state === "connected" || ageMs === undefined ? {} : { sinceMs: Math.round(nowMs - ageMs) };
  const problemOf = (link: LinkStatus) =>
    fabricProblem({
      code: "link-broken",
      facts: { ...link, kind: "one" },
      kind: "link",
      subject: link.name,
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
