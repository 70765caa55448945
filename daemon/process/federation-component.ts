/** The row `links` of `heddle status`, on servers and agents. A datacenter without links has none. */
import { type ComponentStatus, statusRow } from "../../api/index.ts";
import type { Problem } from "../../base/problems/index.ts";
import type { LinkStatus, LinkSummary } from "../../control/index.ts";

/** @param skippedTargets failover targets that cannot work */
export function linksComponents(
  links: readonly (LinkSummary & Pick<LinkStatus, "unreachedServers">)[],
  skippedTargets: readonly string[] = [],
): readonly ComponentStatus[] {
  if (links.length === 0) return [];
  const states = links.map(({ name, state }) => `${name} ${state}`).join(", ");
  const isBroken = links.some(({ state }) => state !== "connected");
  const problems: Problem[] = isBroken ? [{ code: "link-broken", facts: { kind: "states", links } }] : [];
  for (const link of links) if (link.leftOutCount > 0) problems.push({ code: "link-collision", facts: link });
  for (const { name: datacenter, unreachedServers: unreached } of links)
    if (unreached) problems.push({ code: "link-one-server", facts: { datacenter, unreached } });
  for (const target of skippedTargets) problems.push({ code: "failover-unknown", facts: { target } });
  return [statusRow("links", problems, { ...(!isBroken && { lead: states }), details: { links } })];
}
