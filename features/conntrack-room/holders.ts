/**
 * Estimates from a sample which network holds how much of the conntrack table. Pure.
 *
 * A connection counts for the network of its client, on every node that it passes, so the clients of a shared service do not
 * close that service to others. If the client is in no network, as at a published port, it counts for the network of its
 * server. The connections that the node itself opens are the host's. The rules of overlay/flows/crowded-table.ts match this.
 */
import type { Ip } from "../../base/addr/index.ts";
import type { Flow } from "../../kernel/index.ts";
import type { FabricNetwork } from "../../overlay/index.ts";
import { NetworkReach } from "../../registry/index.ts";
import type { Holder } from "./crowding.ts";

export interface SampledHolder extends Holder {
  /** The address of the network with the most entries. */
  readonly busiest?: Ip | undefined;
}

export function holdersOf(
  sample: readonly (Flow | undefined)[],
  used: number,
  networks: readonly FabricNetwork[],
  hostAddresses: ReadonlySet<Ip>,
): ReadonlyMap<string | undefined, SampledHolder> {
  const pools = new NetworkReach(networks);
  const charged = sample.map((flow) =>
    flow && !hostAddresses.has(flow.original.source)
      ? [flow.original.source, flow.reply.source].find((ip) => pools.networkOf(ip) !== undefined)
      : undefined,
  );
  const holders = new Map<string | undefined, SampledHolder>();
  for (const [network, addresses] of Map.groupBy(charged, (ip) => pools.networkOf(ip))) {
    const [busiest] = [...Map.groupBy(addresses, (ip) => ip)].toSorted((a, b) => b[1].length - a[1].length);
    holders.set(network, {
      entries: (used * addresses.length) / sample.length,
      tenant: networks.find(({ name }) => name === network)?.tenant,
      busiest: busiest?.[0],
    });
  }
  return holders;
}
