/**
 * Whether a firewall may refuse the ports of servers and tunnels. The manual asks operators to allow these ports only for
 * their nodes, and to block a revoked machine. A fix opens a port to all addresses, so it must undo neither.
 *
 * A list that lacks one of several nodes is no finding here, because this host cannot know from which address that node's
 * packets arrive. The probes of the paths name such a node.
 */
import { familyOf, type Ip } from "../../../base/addr/index.ts";
import type { HostUses } from "../../doctor/uses.ts";
import { appliesTo, dropOf, type FilterRule, type Match, type PacketFilter } from "./packet-filter.ts";
import type { RequiredFlow } from "./required-flows.ts";

export type PortVerdict =
  /** The operator has chosen the senders. */
  | { readonly kind: "limited" }
  /** `caution` completes "the fix …". With it, the operator decides about the fix. */
  | { readonly kind: "closed"; readonly caution?: string };

/** Maximum number of nodes that are tried as senders. */
const sendersMax = 256;

/** @param flow one that the filter refuses */
export function portVerdict(
  filter: PacketFilter,
  { kind, packet }: RequiredFlow,
  { peers, revokedPeers = [] }: HostUses,
): PortVerdict {
  if (kind !== "vxlan" && kind !== "wireguard" && kind !== "control") return { kind: "closed" };
  const ofFamily = (ips: readonly Ip[]) =>
    ips.filter((ip) => familyOf(ip) === familyOf(packet.to)).slice(0, sendersMax);
  const isRefused = (from: Ip) => dropOf(filter, { ...packet, from }) !== undefined;
  const senders = ofFamily(peers);
  const revoked = ofFamily(revokedPeers).find(isRefused);
  const lists = [...filter.chains.values()]
    .flatMap(({ rules }) => rules)
    .filter(({ verdict, matches }) => verdict.kind === "accept" && matches.some(choosesSenders))
    .filter((rule) =>
      appliesTo({ ...rule, matches: rule.matches.filter((each) => !choosesSenders(each)) }, packet),
    );
  const ofPort = lists.filter(({ matches }) => matches.some(({ condition }) => condition.kind === "port"));

  if (!senders.every(isRefused) || ofPort.some(hasSet)) return { kind: "limited" };
  if (senders.length === 0 && (revoked || ofPort.length > 0)) return { kind: "limited" };
  if (revoked) return { kind: "closed", caution: `also admits the revoked node at ${revoked}` };
  if (ofPort.length > 0 || lists.some(hasSet))
    return { kind: "closed", caution: "admits all addresses, and not only those of your list" };
  return { kind: "closed" };
}

function choosesSenders({ condition }: Match): boolean {
  if (condition.kind === "unknown") return condition.isAddressSet === true;
  return condition.kind === "address" && condition.direction === "from";
}

/** The members of a set are not read. */
function hasSet({ matches }: FilterRule): boolean {
  return matches.some((match) => match.condition.kind === "unknown" && choosesSenders(match));
}
