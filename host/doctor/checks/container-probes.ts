/**
 * The findings of the agent's container probes (features/paths/monitor/container-probes.ts). They show that packets are lost on
 * this host, but not by which rule. So a loss is a problem of its own only if no other check has found its cause.
 */
import { cidrFamily } from "../../../base/addr/index.ts";
import { checksReversePath } from "../../firewalls/filter/packet-filter.ts";
import { readFilters } from "../../firewalls/filter/read-filters.ts";
import type { Check, HostProblem } from "../check.ts";
import type { HostUses, ProbeFindings } from "../uses.ts";

/** A rule of another program, typically a VPN, that sends the containers' packets to its own routing table. */
export const routingRule: Check<ProbeFindings> = {
  name: "routing rule",
  read: (_host, { probes }) => probes,
  judge: ({ divertedBy }, { pools }) => (divertedBy ? [diversion(divertedBy, pools)] : []),
};

export const containerProbes: Check<ProbeFindings> = {
  name: "container probes",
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
  judge: ({ losses }) => (losses.length > 0 ? [{ code: "host-container-probes", facts: { losses } }] : []),
};

/** The new rules precede the other program's, and apply only where the main table has more than a default route. */
function diversion(
  { ofIpv6, ...first }: NonNullable<ProbeFindings["divertedBy"]>,
  pools: HostUses["pools"],
): HostProblem {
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
  const safeFix = { commands: each("add"), reverse: each("del") };
  return { code: "host-routing-rule", facts: { ...first, ...safeFix }, safeFix };
}
