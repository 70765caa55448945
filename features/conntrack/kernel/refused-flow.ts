/**
 * Decides about a tracked flow after the rules were missing. Pure. The rules judge only a flow's first packet, so a flow
 * that began meanwhile would stay open.
 *
 * Without any rule, Linux may stop tracking. It then takes the sender of the first packet after the repair for the client,
 * even if that is the server. Such a flow is recognized by its ports, because clients use high ones.
 */
import { type Cidr, type Ip, isWithin } from "../../../base/addr/index.ts";
import { machineReaches, reaches } from "../../../base/reach/index.ts";
import type { Flow } from "../../../kernel/index.ts";
import type { FabricNetwork, NodeDesired } from "../../../overlay/index.ts";
import {
  dnsPorts,
  type FloorFacts,
  floorRefusal,
  isGateway,
  networkOf,
  probePorts,
} from "../../../overlay/index.ts";

/** The first packet of a flow, as the rules on `forward` and `input` see it. */
export interface Opening {
  readonly protocol: Flow["protocol"];
  readonly source: Ip;
  readonly destination: Ip;
  readonly port: number;
  /** The address to which the client sends, if the node translates the destination. */
  readonly dialled?: Ip;
  /** True if conntrack saw the flow begin and the table `inet heddle` treated it as usual, so it may be old. */
  readonly mayBeOld: boolean;
}

export interface IsolationFacts extends FloorFacts, Pick<NodeDesired, "tenantMachines" | "revoked"> {
  readonly serviceRanges: readonly Cidr[];
  /** The subnets of the host's own bridges. */
  readonly bridgeSubnets: readonly Cidr[];
  /** True for an address of the fabric that this node has leased. */
  readonly isLeased: (ip: Ip) => boolean;
}

/** `forget`: delete the entry, so that the rules judge the next packet. `end`: also refuse the packets of both ends. */
export type FlowVerdict = "keep" | "forget" | "end";

/** The start of the range from which Linux, and every other common system, takes the ports of clients. */
const clientPortMin = 32_768;

export function judgeFlow(
  flow: Flow,
  networks: readonly FabricNetwork[],
  refuses: (opening: Opening) => boolean,
): FlowVerdict {
  const { protocol, original, reply, isReplied, isPickedUp = false } = flow;
  // The rules judge every packet of a flow without replies. A path probe may look like traffic between two networks.
  const isProbe =
    original.sourcePort === probePorts.sourcePort && original.destinationPort === probePorts.port;
  if (isProbe && protocol === "udp" && !isReplied) return "keep";
  const isRedirected = reply.source !== original.destination || reply.sourcePort !== original.destinationPort;
  const lacksMasquerade =
    reply.destination === original.source && networkOf(networks, original.source)?.masquerade === true;
  const tracked: Opening = {
    protocol,
    source: original.source,
    destination: reply.source,
    port: reply.sourcePort,
    ...(isRedirected && { dialled: original.destination }),
    mayBeOld: !isPickedUp && !lacksMasquerade,
  };
  const isRefused = refuses(tracked);
  if (protocol !== "tcp" && protocol !== "udp") return isRefused ? "forget" : "keep";
  const isLowSource = original.sourcePort < clientPortMin;
  const isLowDestination = original.destinationPort < clientPortMin;
  const isDirectionKnown =
    isRedirected || (protocol === "tcp" && !isPickedUp) || (isLowDestination && !isLowSource);
  if (isDirectionKnown) return isRefused ? "end" : "keep";
  const isReverseRefused = refuses({
    protocol,
    source: reply.source,
    destination: original.source,
    port: original.sourcePort,
    mayBeOld: false,
  });
  const looksReversed = isLowSource && !isLowDestination;
  if (looksReversed && isReverseRefused && (isReplied || protocol === "tcp")) return "end";
  if (!isRefused) return "keep";
  // A reset cannot be undone, so a connection that may be allowed in the other direction gets none.
  return isReverseRefused || (protocol === "udp" && !looksReversed) ? "end" : "forget";
}

/**
 * The rules of nft/isolation.ts, separation.ts, tenant-machines.ts and revoked.ts, those of floor-refusal.ts, and the row `internal` of
 * nft/source-table.ts. The other rows judge every packet.
 */
export function isolationRefuses(opening: Opening, facts: IsolationFacts): boolean {
  const { protocol, source, destination, port, dialled } = opening;
  const { networks, serviceRanges, hostAddresses, bridgeSubnets, isLeased } = facts;
  if (hostAddresses.has(source) || isGateway(source)) return false;
  const from = networkOf(networks, source);
  if (from && isLeased(source) && floorRefusal(from, opening, facts)) return true;
  if (isGateway(destination))
    return from?.policy === "internal" && protocol !== "other" && !dnsPorts.includes(port);
  if (hostAddresses.has(destination)) return from?.policy === "internal" && isLeased(source);
  const to = networkOf(networks, destination);
  const isPublished = dialled !== undefined && !isWithin(serviceRanges, dialled);
  if (!from && to?.separate && !isPublished && isWithin(bridgeSubnets, source)) return true;
  if (!to && from?.separate && dialled === undefined && isWithin(bridgeSubnets, destination)) return true;
  if (!from) return to?.policy === "internal" && isLeased(destination);
  if (isWithin(facts.revoked?.prefixes ?? [], source)) return true;
  const machine = facts.tenantMachines?.find(({ prefixes }) => isWithin(prefixes, source));
  if (machine && to && !isPublished) return !machineReaches(machine.tenant, to);
  // The node of the client decides.
  if (!isLeased(source) || reaches(from, to)) return false;
  // A published port is open to every network that reaches the outside.
  return !(isPublished && reaches(from, undefined));
}
