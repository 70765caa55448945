/**
 * The findings of the agent's container probes (features/paths/monitor/container-probes.ts). They show that packets are lost on
 * this host, but not by which rule. So a loss is a problem of its own only if no other check has found its cause.
 */
import { cidrFamily } from "../../../base/addr/index.ts";
import { checksReversePath } from "../../firewalls/filter/packet-filter.ts";
import { readFilters } from "../../firewalls/filter/read-filters.ts";
import { type Check, type Finding, fixedBy } from "../check.ts";
import type { HostUses, ProbeFindings } from "../uses.ts";

/** A rule of another program, typically a VPN, that sends the containers' packets to its own routing table. */
export const routingRule: Check<ProbeFindings> = {
  name: "routing rule",
  code: "host-routing-rule",
  read: (_host, { probes }) => probes,
  judge: ({ divertedBy }, { pools }) => (divertedBy ? [diversion(divertedBy, pools)] : []),
};

export const containerProbes: Check<ProbeFindings> = {
  name: "container probes",
  code: "host-container-probes",
  async read(host, { probes }) {
    if (!probes?.losses.some(({ failsReversePath }) => failsReversePath)) return probes;
    // Such a rule, as firewalld has for IPv6, drops the probes and lets the containers' own packets pass.
    const { filters } = await readFilters(host);
    const losses = probes.losses.filter(
      ({ failsReversePath, family }) =>
        !failsReversePath || !filters.some((filter) => checksReversePath(filter, family)),
    );
    const obstacle = "a reverse-path rule of the firewall drops some of the probes";
    return losses.length === probes.losses.length ? probes : { losses, obstacle };
  },
  whyPartial: ({ obstacle }) => obstacle,
  judge: ({ losses }) => {
    if (losses.length === 0) return [];
    const listed = [...new Set(losses.map(({ what }) => what))].join(", ");
    const isUntracked = losses.every((loss) => loss.isUntracked);
    const harms = losses.some(({ isQuery }) => isQuery) ? "drops or redirects" : "drops";
    return [
      {
        summary: isUntracked
          ? `probes show that conntrack does not track ${listed}; the rule that exempts them was not found`
          : `probes show that this host loses ${listed}; the rule or limit that ${harms} them was not found`,
        fix: `look for a rule that ${isUntracked ? "untracks" : harms} packets of the interfaces hd* in \`nft list ruleset\`, and in iptables-legacy if the host uses it${isUntracked ? "" : ", or for an IPsec policy in `ip xfrm policy`"}`,
      },
    ];
  },
};

/** The new rules precede the other program's, and apply only where the main table has more than a default route. */
function diversion(
  { ofIpv6, ...first }: NonNullable<ProbeFindings["divertedBy"]>,
  pools: HostUses["pools"],
): Finding {
  const each = (action: string) =>
    [first, ...(ofIpv6 ? [ofIpv6] : [])].flatMap(({ priority, route }) =>
      pools
        .filter(({ cidr }) => cidrFamily(cidr) === cidrFamily(route))
        .map(({ cidr }) =>
          `ip -${cidrFamily(cidr)} rule ${action} priority ${priority - 1} to ${cidr} lookup main suppress_prefixlength 0`.split(
            " ",
          ),
        ),
    );
  const { priority, table, route } = first;
  return fixedBy(
    `the ip rule with priority ${priority} sends packets for containers to table ${table}, where the route ${route} of another program takes them`,
    { commands: each("add"), reverse: each("del") },
  );
}
