/**
 * A firewall that drops packets that Heddle needs, whichever program manages it. The first program that owns the table
 * provides the fix.
 */

import { dropOf, type PacketFilter } from "../../firewalls/filter/packet-filter.ts";
import { type ReadFilters, readFilters } from "../../firewalls/filter/read-filters.ts";
import { requiredFlows } from "../../firewalls/filter/required-flows.ts";
import type { Blocked, Firewall } from "../../firewalls/firewall.ts";
import { firewalld } from "../../firewalls/firewalld.ts";
import { iptables } from "../../firewalls/iptables.ts";
import { nftables } from "../../firewalls/nftables.ts";
import { ufw } from "../../firewalls/ufw.ts";
import { type Check, fixedBy, type HostProblem, shellLine } from "../check.ts";
import { uplinkOf } from "../uplink.ts";
import type { HostUses } from "../uses.ts";

/** The last one owns all remaining tables. */
const firewalls: readonly Firewall[] = [firewalld, ufw, iptables, nftables];

export interface FirewallFacts extends ReadFilters {
  readonly uplink: string | undefined;
}

export const firewall: Check<FirewallFacts> = {
  name: "firewall",
  needsRoot: true,
  read: async (host) => ({ ...(await readFilters(host)), uplink: uplinkOf(host) }),
  whyPartial: ({ unread }) => (unread.length > 0 ? `${unread.join(" and ")} could not be listed` : undefined),
  judge: ({ filters, uplink }, uses) => {
    const blocked = requiredFlows(uses, uplink).flatMap((flow): Blocked[] =>
      filters.flatMap((filter) => {
        const trail = isOpenedByHeddle(filter, flow.packet.hook, uses)
          ? undefined
          : dropOf(filter, flow.packet);
        return trail ? [{ flow, filter, trail }] : [];
      }),
    );
    return firewalls.flatMap((each): HostProblem[] => {
      const own = blocked.filter(({ filter }) => firewalls.find(({ owns }) => owns(filter)) === each);
      return own.length === 0 ? [] : [problem(each, own)];
    });
  },
};

/** Returns true for Docker's chain, to which Heddle adds its own rules while it runs. */
function isOpenedByHeddle(
  { by, chains }: PacketFilter,
  hook: "input" | "forward",
  { isRunning }: HostUses,
): boolean {
  return !isRunning && hook === "forward" && by === "iptables" && chains.has("DOCKER-USER");
}

function problem(by: Firewall, blocked: readonly Blocked[]): HostProblem {
  const purposes = [...new Set(blocked.map(({ flow }) => flow.purpose))];
  const summary = `${by.name} blocks ${purposes.join(", ")}`;
  const { isSafe, ...safeFix } = by.open(blocked);
  return isSafe ? fixedBy(summary, safeFix) : { summary, fix: shellLine(safeFix.commands) };
}
