/**
 * The flows that the closed defaults of networks (ipam/plan/closed-defaults.ts) would refuse, as the nodes report them for the
 * dry run of `heddle upgrade finish`. Pure.
 *
 * Each node judges its own conntrack table, because other nodes see a container on one of its bridges as the node itself.
 */
import * as z from "zod";
import { type Cidr, cidrContains, type Ip, isIp, isWithin, parseIp } from "../../base/addr/index.ts";
import { tenantOfNetwork } from "../../base/tenancy/index.ts";
import { metadataRanges, type NetworkRecord } from "../../ipam/index.ts";
import { type Connection, hasPorts } from "../../kernel/index.ts";
import { dnsPort, isAdvertised, isGateway } from "../../overlay/index.ts";

/** Destinations that a node reports for one way of one network. A busy way must not displace the others. */
export const examplesMax = 32;

export const closingQuestion = { kind: "closing-flows" } as const;

const ip = z.string().refine(isIp).transform(parseIp);
const closingFlow = z.object({
  network: z.string(),
  way: z.enum(["bridges", "routed", "metadata", "site"]),
  from: ip,
  to: ip,
  /** Such as `80/tcp` or `icmp`. */
  port: z.string().max(16),
});
export type ClosingFlow = z.infer<typeof closingFlow>;
export type Way = ClosingFlow["way"];
export const closingAnswer = z.array(closingFlow);

export interface ClosingFacts {
  readonly networks: readonly NetworkRecord[];
  readonly serviceRanges: readonly Cidr[];
  /** The subnets of this host's own bridges. */
  readonly bridgeSubnets: readonly Cidr[];
  /** The addresses of this host, and the underlay addresses of the other nodes. */
  readonly nodeAddresses: ReadonlySet<Ip>;
  /** True if the connection leads from a tenant to a range of the site that is not open to it. */
  readonly isToSite: (connection: Connection) => boolean;
}

/** Returns the ways into and out of a network that are open, although the operator has not chosen so. */
export function closingWays(network: NetworkRecord): Way[] {
  if (network.closedByDefault || network.policy === "internal") return [];
  const isTenants = tenantOfNetwork(network) !== undefined;
  return [
    network.separate === undefined && ("bridges" as const),
    // A network that is closed already loses the clients that a general rule in FORWARD has admitted.
    (network.routedClients ? network.routedClients === "closed" : !isAdvertised(network)) &&
      ("routed" as const),
    !isTenants && !network.allowMetadata && ("metadata" as const),
    isTenants && ("site" as const),
  ].filter((way) => way !== false);
}

export function closingFlowOf(connection: Connection, facts: ClosingFacts): ClosingFlow | undefined {
  const { protocol, source, destination, destinationPort, dialled } = connection;
  const { networks, serviceRanges, bridgeSubnets, nodeAddresses } = facts;
  const networkOf = (ip: Ip) =>
    networks.find(({ pools }) => pools.some(({ cidr }) => cidrContains(cidr, ip)));
  const isNode = (ip: Ip) => nodeAddresses.has(ip) || isGateway(ip);
  const from = networkOf(source);
  const to = networkOf(destination);

  const wayIn = (): Way | undefined => {
    const isPublished = dialled && !isWithin(serviceRanges, dialled.address);
    if (isPublished || isNode(source)) return undefined;
    return isWithin(bridgeSubnets, source) ? "bridges" : "routed";
  };
  const wayOut = (): Way | undefined => {
    if (facts.isToSite(connection)) return "site";
    const asked = [destination, dialled?.address ?? destination].filter((ip) => !isGateway(ip));
    if (destinationPort !== dnsPort && asked.some((ip) => isWithin(metadataRanges, ip))) return "metadata";
    return !dialled && !isNode(destination) && isWithin(bridgeSubnets, destination) ? "bridges" : undefined;
  };

  const network = from ?? to;
  const way = from && to ? undefined : from ? wayOut() : wayIn();
  if (!network || !way || !closingWays(network).includes(way)) return undefined;
  const port = hasPorts(protocol) ? `${destinationPort}/${protocol}` : protocol;
  return { network: network.name, way, from: source, to: destination, port };
}
