/**
 * Closes the VXLAN port to all machines but the nodes that use it. VXLAN has no authentication, so any sender could
 * otherwise use any address of the fabric.
 *
 * Only packets with one of Heddle's VNIs are refused, because the devices of other programs may share the port.
 * Cost: a comparison for each packet to the host, and a look-up in a hash set for each one of VXLAN.
 */
import { cidrFamily, familyOf, type Ip, privateRanges } from "../../base/addr/index.ts";
import type { NodeDesired } from "../desired.ts";
import { hostPrefix, vxlanDevice } from "../entry/ownership.ts";
import { meshProbePort } from "../wireguard/index.ts";
import { refuse } from "./refusals.ts";
import {
  branch,
  cidrElement,
  counter,
  drop,
  field,
  link,
  match,
  type NftObject,
  pass,
  plainSet,
  protocols,
  rule,
  tunnelLinks,
  vniField,
} from "./syntax.ts";
import { type MachineInput, machineTunnelRules } from "./tenant-machines.ts";

export interface SenderInput extends Pick<NodeDesired, "vxlanSenders" | "revoked">, MachineInput {
  readonly self: Pick<NodeDesired["self"], "vxlanPort">;
}

/** Matches a probe of the mesh, by the frame after the VXLAN header: its type, its IP protocol and its destination port. */
const meshProbe = [
  match("==", { payload: { base: "th", offset: 28 * 8, len: 16 } }, 0x0800),
  match("==", { payload: { base: "th", offset: 39 * 8, len: 8 } }, 17),
  match("==", { payload: { base: "th", offset: 52 * 8, len: 16 } }, meshProbePort),
];

export function vxlanSenderRules(inChain: string, input: SenderInput): NftObject[] {
  const { self, vxlanSenders, revoked, devices = [] } = input;
  const tunnels = devices.filter((device) => device.kind === "vxlan");
  if (!vxlanSenders || tunnels.length === 0) return [];
  const { nodes, segmentNodes = [], admitsPrivate } = vxlanSenders;
  const refusals = (name: string, isSegment: boolean) =>
    tunnels
      .filter((tunnel) => (tunnel.name !== vxlanDevice) === isSegment)
      .map(({ vni }) => rule(name, match("==", vniField, vni), ...refuse("vxlan-sender")));
  const privateSources = (name: string) =>
    privateRanges.map((range) => {
      const family = cidrFamily(range);
      const source = field(family === 4 ? "ip" : "ip6", "saddr");
      const isCurrent = revoked ? [match("!=", source, `@revoked_machines${family}`)] : [];
      return rule(name, match("==", source, cidrElement(range)), ...isCurrent, pass);
    });
  return branch(inChain, [match("==", field("udp", "dport"), self.vxlanPort)], "vxlan_senders", (name) => [
    ...machineTunnelRules(name, input),
    ...admit(name, "vxlan_nodes", nodes),
    // source-table.ts refuses these packets, and names the cause.
    ...[`${hostPrefix}*`, tunnelLinks].map((each) => rule(name, link("iifname", "==", each), pass)),
    ...(admitsPrivate ? privateSources(name) : []),
    // A node probes from behind NAT, or before this one accepts it. No answer is a normal result, and no refused connection.
    ...tunnels
      .filter((tunnel) => tunnel.name === vxlanDevice)
      .map(({ vni }) => rule(name, match("==", vniField, vni), ...meshProbe, counter, drop)),
    ...refusals(name, false),
    ...(segmentNodes.length > 0 ? admit(name, "segment_nodes", segmentNodes) : []),
    ...refusals(name, true),
  ]);
}

function admit(inChain: string, set: string, addresses: readonly Ip[]): NftObject[] {
  return protocols.flatMap(([family, ip]) => [
    plainSet(
      `${set}${family}`,
      `ipv${family}_addr`,
      addresses.filter((address) => familyOf(address) === family),
    ),
    rule(inChain, match("==", field(ip, "saddr"), `@${set}${family}`), pass),
  ]);
}
