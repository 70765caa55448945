/** The rules of nft/denied.ts and nft/tenant-floor.ts as a function, for open flows and for traces. Pure. */
import { type Cidr, cidrContains, type Ip, isWithin } from "../../base/addr/index.ts";
import type { Flow } from "../../kernel/index.ts";
import type { FabricNetwork } from "../desired.ts";
import { isGateway } from "../entry/ownership.ts";
import { dnsPort, neverDenied } from "./denied.ts";
import type { FloorInput } from "./tenant-floor.ts";

interface Connection {
  readonly protocol: Flow["protocol"];
  readonly destination: Ip;
  readonly port: number;
  /** The address to which the client sends, if the node translates the destination. */
  readonly dialled?: Ip;
}

export type FloorFacts = FloorInput & { readonly hostAddresses: ReadonlySet<Ip> };

export type FloorRefusal =
  | { readonly kind: "denied"; readonly range: Cidr }
  | { readonly kind: "tenant" | "tenant-node" | "tenant-site" };

export const dnsPorts = [53, 853];

/** Judges a connection that a container of this node opens. `from` is its network. */
export function floorRefusal(
  from: FabricNetwork,
  { protocol, destination, port, dialled }: Connection,
  facts: FloorFacts,
): FloorRefusal | undefined {
  const { networks, serviceRanges = [], publicRanges = [], floor, hostAddresses } = facts;
  const { deny = [], denyExceptDns = [] } = from;
  const isDns = port === dnsPort && (protocol === "udp" || protocol === "tcp");
  const denied = isDns ? deny : [...deny, ...denyExceptDns];
  for (const address of [destination, dialled ?? destination]) {
    const range = denied.find((each) => cidrContains(each, address));
    if (range && !isWithin(neverDenied(facts), address)) return { kind: "denied", range };
  }
  if (from.tenant === undefined) return undefined;
  const closed = { kind: "tenant-node" } as const;
  const isApi = (api?: { readonly ip?: Ip; readonly port: number }) =>
    protocol === "tcp" && api?.port === port && (api.ip ?? destination) === destination;
  if (isGateway(destination) && (protocol === "other" || dnsPorts.includes(port))) return undefined;
  if (isGateway(destination) || hostAddresses.has(destination))
    return isApi(floor?.ownApi) ? undefined : closed;
  const to = networkOf(networks, destination);
  const isPublished = dialled !== undefined && !isWithin(serviceRanges, dialled);
  if (to === from || (isPublished && to?.tenant === from.tenant)) return undefined;
  if (isPublished && !isWithin(publicRanges, dialled)) return closed;
  if (to?.tenant !== undefined) return { kind: "tenant" };
  if (floor?.apis.some(isApi)) return undefined;
  if (floor?.machines.includes(destination) || isWithin(publicRanges, destination)) return closed;
  const isOfSite =
    !to && isWithin(facts.siteRanges ?? [], destination) && !isWithin(serviceRanges, destination);
  return isOfSite && !isDns && !isWithin(from.allow ?? [], destination) ? { kind: "tenant-site" } : undefined;
}

export function networkOf(networks: readonly FabricNetwork[], ip: Ip): FabricNetwork | undefined {
  return networks.find(({ pools }) => isWithin(pools, ip));
}
