/**
 * Keeps a `separate` network and the host's own bridges apart, as Docker keeps two of its networks apart. Without these
 * rules, a container on such a bridge reaches other nodes with its host's address. So the node of the bridge must decide,
 * before the masquerade.
 *
 * The rules ask for the kind of a link, so a new bridge is closed from its first packet. The set `uplinks` exempts the bridges
 * that lead to other machines (host-facts.ts). Published ports stay open in both directions. A pool address on such a bridge
 * belongs to a container whose interface another plugin created; source-table.ts judges it.
 *
 * The ports of the tunnels close as well, because VXLAN would carry any packet into the network.
 * All rules are absent without such a network.
 */
import { hostPrefix } from "../entry/ownership.ts";
import { publishedPorts } from "./isolation.ts";
import { refuse } from "./refusals.ts";
import type { SourceInput } from "./source-scope.ts";
import {
  addressSet,
  branch,
  field,
  link,
  match,
  type NftObject,
  pass,
  plainSet,
  protocols,
  rule,
} from "./syntax.ts";

/** Rules for forwarded packets that open a connection, with their sets. */
export function separationRules(name: string, input: SourceInput): NftObject[] {
  const { networks, serviceRanges = [], uplinks = [] } = input;
  const pools = networks.flatMap((network) => (network.separate ? network.pools : []));
  if (pools.length === 0) return [];
  const judge = (target: string, onBridge: "saddr" | "daddr", inFabric: "saddr" | "daddr") =>
    protocols.map(([family, ip]) =>
      rule(
        target,
        match("==", field(ip, inFabric), `@separate${family}`),
        match("!=", field(ip, onBridge), `@pools${family}`),
        ...refuse("separate"),
      ),
    );
  return [
    plainSet("uplinks", "ifname", uplinks),
    ...protocols.map(([family]) => addressSet(`separate${family}`, family, pools)),
    ...branch(name, onHostBridge("iif"), "from_host_bridge", (target) => [
      rule(target, toPort("@node_ports"), link("oifname", "==", "@uplinks"), ...refuse("separate")),
      ...publishedPorts(target, serviceRanges, pass),
      ...judge(target, "saddr", "daddr"),
    ]),
    ...branch(name, onHostBridge("oif"), "to_host_bridge", (target) => [
      ...publishedPorts(target, [], pass),
      ...judge(target, "daddr", "saddr"),
    ]),
  ];
}

/** Rules for packets to the node itself. */
export function separationInputRules(name: string, { networks }: SourceInput): NftObject[] {
  if (!networks.some(({ separate }) => separate)) return [];
  return [rule(name, ...onHostBridge("iif"), toPort("@own_ports"), ...refuse("separate"))];
}

function onHostBridge(side: "iif" | "oif"): NftObject[] {
  return [
    match("==", { meta: { key: `${side}kind` } }, "bridge"),
    link(`${side}name`, "!=", "@uplinks"),
    link(`${side}name`, "!=", `${hostPrefix}*`),
  ];
}

function toPort(set: string): NftObject {
  return match("==", field("udp", "dport"), set);
}
