/**
 * Closes networks to routed clients: machines outside of the fabric that call the address of a container, or a service
 * address that leads to one. Docker closes its own bridges to them since version 28, whatever the policy of FORWARD is.
 *
 * Both the node that such a client enters and the node of the container decide, because either may be the only one that
 * closes the network. Where iptables has the chain FORWARD, these rules only mark the packet, and docker-filter.ts drops it in
 * that chain. So the operator's rules for it can admit a client. Without that chain, these rules refuse the packet.
 *
 * Cost: none for established flows and for containers of this node. The rules are absent while no network is closed.
 * Source: https://docs.docker.com/engine/network/port-publishing/#direct-routing
 */
import { type Cidr, cidrContainsCidr, cidrFamily, type Family } from "../../base/addr/index.ts";
import type { FabricNetwork, NodeDesired, RoutedOpening } from "../desired.ts";
import { closedMark, hostPrefix } from "../entry/ownership.ts";
import { publishedPorts } from "./isolation.ts";
import { refuse } from "./refusals.ts";
import {
  addMark,
  addressSet,
  branch,
  cidrElement,
  field,
  isTranslated,
  link,
  match,
  type NftObject,
  pass,
  protocols,
  rule,
  tunnelLinks,
} from "./syntax.ts";

export interface Closure {
  readonly pools: readonly Cidr[];
  readonly openings: readonly RoutedOpening[];
  /** The families for which iptables has the chain FORWARD. */
  readonly filtered: readonly Family[];
}

export type ClosureInput = Pick<NodeDesired, "serviceRanges"> & { readonly closure?: Closure | undefined };

export const routedClientsChain = "routed_clients";
const toContainer = link("oifname", "==", `${hostPrefix}*`);

/** Returns undefined if this node closes no network. */
export function closureOf(
  { networks, routedOpenings = [] }: Pick<NodeDesired, "networks" | "routedOpenings">,
  docker: { readonly closesBridges: boolean; readonly filtered: readonly Family[] },
): Closure | undefined {
  const isClosed = ({ routedClients }: FabricNetwork) =>
    routedClients === "beside-docker" ? docker.closesBridges : routedClients !== undefined;
  const pools = networks.filter(isClosed).flatMap((network) => network.pools);
  if (pools.length === 0) return undefined;
  const openings = routedOpenings.filter(({ to }) => pools.some((pool) => cidrContainsCidr(pool, to)));
  return { pools, openings, filtered: docker.filtered };
}

/** Rules for forwarded packets that open a connection, with their sets. They need the sets `nodes…` of outside-clients.ts. */
export function routedClientRules(name: string, { closure, serviceRanges = [] }: ClosureInput): NftObject[] {
  if (!closure) return [];
  return branch(name, [link("iifname", "!=", `${hostPrefix}*`)], routedClientsChain, (target) => [
    ...publishedPorts(target, serviceRanges, pass),
    // The guests of this host, such as containers on docker0, count as their node. separation.ts can close that way.
    rule(
      target,
      match("==", { meta: { key: "iifkind" } }, "bridge"),
      link("iifname", "!=", "@outer_links"),
      pass,
    ),
    ...openingRules(target, closure.openings),
    ...protocols.flatMap(([family, ip]) => {
      const is = (side: string, set: string) => match("==", field(ip, side), `@${set}${family}`);
      const verdict = closure.filtered.includes(family) ? [addMark(closedMark)] : refuse("routed-client");
      const close = (...way: readonly NftObject[]) =>
        rule(target, is("daddr", "unrouted"), ...way, ...verdict);
      // A shared pool also contains machines of the host's LANs, so there only a tunnel shows that a container is meant.
      const toOtherNodes = [
        [link("oifname", "==", tunnelLinks)],
        ...["direct", "bgp"].map((set) => [is("daddr", set), is("daddr", "unshared")]),
      ];
      return [
        addressSet(`unrouted${family}`, family, closure.pools),
        // source-table.ts has checked that this source may arrive here.
        rule(target, is("saddr", "pools"), pass),
        ...[link("iifname", "==", tunnelLinks), is("daddr", "direct"), is("daddr", "bgp")].map((way) =>
          rule(target, toContainer, is("saddr", "nodes"), way, pass),
        ),
        close(toContainer),
        // A service address. The node of the instance would take its client for this node.
        close(isTranslated),
        // The replies to a network without masquerading may enter at any node, and only the container's node knows their flows.
        ...toOtherNodes.map((way) =>
          close(...way, match("!=", field(ip, "daddr"), `@unmasqueraded${family}`)),
        ),
      ];
    }),
  ]);
}

/** Returns rules that leave the chain for the packets of these openings. */
export function openingRules(
  name: string,
  openings: readonly RoutedOpening[],
  ...matches: readonly NftObject[]
): NftObject[] {
  return openings.map(({ to, port, from }) =>
    rule(
      name,
      ...matches,
      ...(from === undefined ? [] : [link("iifname", "==", from)]),
      match("==", field(cidrFamily(to) === 4 ? "ip" : "ip6", "daddr"), cidrElement(to)),
      ...(port ? [match("==", field(port.protocol, "dport"), port.number)] : []),
      pass,
    ),
  );
}
