/**
 * Rules for TCP segments that conntrack calls invalid, such as one outside of the window. NAT skips them, so they reach a
 * socket that does not know their addresses. Its reset has the right sequence number and ends the real connection, while
 * RFC 9293 section 3.10.7.4 lets the connection go on.
 *
 * With an asymmetric route, a node sees one direction only, and valid segments are invalid for conntrack. So not all are
 * dropped, but only:
 * - resets from or to a container, and those that the kernel sends for the node itself. They belong to no tracked flow.
 * - segments from the fabric to a routed container, whose node sees both directions
 * - segments of a routed container that would leave the fabric without its masquerade
 *
 * Packets in transit and frames within a layer-2 network always pass. `nf_conntrack_tcp_be_liberal` would need no rule,
 * but it weakens the host's own firewall.
 */
import { segmentLinks } from "../backends/index.ts";
import { hostPrefix } from "../entry/ownership.ts";
import { counter, drop, field, match, type NftObject, pass, protocols, rule } from "./syntax.ts";

export const isInvalid = match("in", { ct: { key: "state" } }, "invalid");
const bridgePrefix = segmentLinks.bridge;
/** No user has this id, and the match fails for a packet without a user. */
const isFromProgram = match("!=", { meta: { key: "skuid" } }, 0xffff_ffff);
const isReset = match("in", field("tcp", "flags"), "rst");

/** Rules for invalid packets that the node forwards. They use the sets `pools…` and `masquerade…` of the node's table. */
export function invalidForwardRules(name: string): NftObject[] {
  const link = (key: "iifname" | "oifname", prefix: string) => match("==", { meta: { key } }, `${prefix}*`);
  return [
    rule(name, match("!=", { meta: { key: "l4proto" } }, "tcp"), pass),
    rule(name, link("iifname", bridgePrefix), link("oifname", bridgePrefix), pass),
    rule(name, link("iifname", hostPrefix), isReset, counter, drop),
    rule(name, link("oifname", hostPrefix), isReset, counter, drop),
    rule(name, link("iifname", bridgePrefix), pass),
    rule(name, link("oifname", bridgePrefix), pass),
    ...protocols.flatMap(([family, protocol]) => [
      rule(
        name,
        link("oifname", hostPrefix),
        match("==", field(protocol, "saddr"), `@pools${family}`),
        counter,
        drop,
      ),
      rule(
        name,
        link("iifname", hostPrefix),
        match("==", field(protocol, "saddr"), `@masquerade${family}`),
        match("!=", field(protocol, "daddr"), `@pools${family}`),
        counter,
        drop,
      ),
    ]),
  ];
}

/** Rules for invalid packets that the node sends. */
export function invalidOutputRules(name: string): NftObject[] {
  return [rule(name, isFromProgram, pass), rule(name, isReset, counter, drop)];
}
