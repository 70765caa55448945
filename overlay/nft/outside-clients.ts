/**
 * Marks the connections that the fabric does not need, so that the chain of docker-filter.ts leaves them to the host's
 * firewall. These are the connections of machines that a route leads to a container or to a service address.
 *
 * Only the first packet gets the mark. A flow that the firewall has admitted is established, and then passes that chain.
 * The rules exist only on a host with Docker's chains. Before them, routed-clients.ts picks the connections to closed networks.
 */
import { familyOf, type Ip } from "../../base/addr/index.ts";
import { hostPrefix, outsideMark } from "../entry/ownership.ts";
import { passingPools } from "./docker-filter.ts";
import { publishedPorts } from "./isolation.ts";
import { type ClosureInput, openingRules, routedClientRules } from "./routed-clients.ts";
import type { SourceInput } from "./source-scope.ts";
import {
  addMark,
  branch,
  field,
  link,
  match,
  type NftObject,
  pass,
  plainSet,
  protocols,
  rule,
  tunnelLinks,
} from "./syntax.ts";

export interface DockerInput extends ClosureInput {
  /** True on a host with Docker's chains. */
  readonly isBesideDocker?: boolean;
  /** The other nodes. */
  readonly remotes?: readonly { readonly underlay: readonly Ip[] }[];
}

const toContainer = link("oifname", "==", `${hostPrefix}*`);
const toTunnel = link("oifname", "==", tunnelLinks);
const fromTunnel = link("iifname", "==", tunnelLinks);

/** Rules for forwarded packets that open a connection, with their sets. */
export function outsideClientRules(name: string, input: SourceInput & DockerInput): NftObject[] {
  if (!input.isBesideDocker && !input.closure) return [];
  const nodes = input.remotes?.flatMap(({ underlay }) => underlay) ?? [];
  return [
    ...protocols.map(([family]) =>
      plainSet(
        `nodes${family}`,
        `ipv${family}_addr`,
        nodes.filter((each) => familyOf(each) === family),
      ),
    ),
    ...routedClientRules(name, input),
    ...(input.isBesideDocker ? markingRules(name, input) : []),
  ];
}

function markingRules(name: string, input: SourceInput & DockerInput): NftObject[] {
  const { closure, serviceRanges = [] } = input;
  const inPools = protocols.flatMap(([family, ip]) =>
    ["saddr", "daddr"].map((side) => match("==", field(ip, side), `@pools${family}`)),
  );
  const accepted = [toContainer, toTunnel, fromTunnel, ...(passingPools(input).length > 0 ? inPools : [])];
  return branch(name, [link("iifname", "!=", `${hostPrefix}*`)], "outside_clients", (target) => [
    rule(target, fromTunnel, toContainer, pass),
    rule(target, fromTunnel, toTunnel, pass),
    ...protocols.flatMap(([family, ip]) => {
      const is = (side: string, set: string) => match("==", field(ip, side), `@${set}${family}`);
      return [
        // source-table.ts has checked that this source may arrive here.
        rule(target, toContainer, is("saddr", "pools"), pass),
        // Without a tunnel, a node calls containers from its underlay address.
        ...["direct", "bgp"].map((set) =>
          rule(target, toContainer, is("saddr", "nodes"), is("daddr", set), pass),
        ),
      ];
    }),
    ...publishedPorts(target, serviceRanges, pass),
    ...openingRules(target, closure?.openings ?? [], toContainer),
    ...accepted.map((each) => rule(target, each, addMark(outsideMark))),
  ]);
}
