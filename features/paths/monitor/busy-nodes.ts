/**
 * Reads conntrack to find the nodes that this node exchanges traffic with, so it adds no work to the packet path.
 * It reads only the first entries of a large table. They are a fair sample, because the table is in hash order.
 */
import { type Cidr, cidrFamily, cidrFromIp, cidrPrefix, familyOf } from "../../../base/addr/index.ts";
import type { TrackedConnection } from "../../../kernel/index.ts";
import type { RemoteNode } from "../../../overlay/index.ts";
import { probePorts } from "../../../overlay/index.ts";
import { monitorLimits } from "./limits.ts";

type Flow = Pick<TrackedConnection, "source" | "destination" | "sourcePort" | "destinationPort" | "idleMs">;
type Pages = AsyncIterable<readonly Flow[]>;

export interface BusyNodes {
  readonly names: ReadonlySet<string>;
  /** Number of connections that were read. From `trafficConnectionsMax` on, `names` may be incomplete. */
  readonly read: number;
}

/** @throws KERNEL_REFUSED */
export async function busyNodes(
  pages: Pages,
  remotes: readonly Pick<RemoteNode, "name" | "prefixes">[],
): Promise<BusyNodes> {
  const owners = new Map<Cidr, string>();
  const lengths = { 4: new Set<number>(), 6: new Set<number>() };
  for (const { name, prefixes } of remotes)
    for (const { cidr } of prefixes) {
      owners.set(cidr, name);
      lengths[cidrFamily(cidr)].add(cidrPrefix(cidr));
    }
  const busy = new Set<string>();
  let read = 0;
  for await (const page of pages) {
    const recent = page.filter((flow) => flow.idleMs < monitorLimits.busyMs && !isProbe(flow));
    for (const ip of new Set(recent.flatMap(({ source, destination }) => [source, destination])))
      for (const length of lengths[familyOf(ip)]) {
        const owner = owners.get(cidrFromIp(ip, length));
        if (owner !== undefined) busy.add(owner);
      }
    read += page.length;
    if (read >= monitorLimits.trafficConnectionsMax || busy.size === remotes.length) break;
  }
  return { names: busy, read };
}

/** Probes of direct paths have addresses of the blocks, and would keep their own path busy. */
function isProbe({ sourcePort, destinationPort }: Flow): boolean {
  return sourcePort === probePorts.sourcePort && destinationPort === probePorts.port;
}
