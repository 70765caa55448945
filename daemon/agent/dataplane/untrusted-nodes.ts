/** The nodes whose packets this node checks itself: the machines of tenants, and revoked nodes. Pure. */
import {
  type Cidr,
  cidrContains,
  cidrFamily,
  cidrPrefix,
  familyBits,
  rangeWithout,
} from "../../../base/addr/index.ts";
import type { NodeDesired, RemotePrefix } from "../../../overlay/index.ts";
import { areZonesApart, type NodeRecord } from "../../../registry/index.ts";

interface Fabric {
  readonly nodes: ReadonlyMap<string, Pick<NodeRecord, "name" | "fabric">>;
  readonly prefixes: ReadonlyMap<string, readonly RemotePrefix[]>;
  readonly pools: readonly Cidr[];
}

type Untrusted = Pick<NodeDesired, "tenantMachines" | "revoked">;

export function untrustedNodes(view: Fabric, self: string): Untrusted {
  const members = [...view.nodes.values()].flatMap(({ name, fabric }) => (fabric ? [{ name, fabric }] : []));
  const { revoked = [], current = [] } = Object.groupBy(members, ({ name, fabric }) =>
    fabric.isRevoked && name !== self ? "revoked" : "current",
  );
  const machines = current.filter(({ name, fabric }) => name !== self && fabric.tenant !== undefined);
  if (machines.length + revoked.length === 0) return {};
  const prefixesOf = exclusivePrefixes(view);
  const inUse = new Set(current.flatMap(({ fabric }) => fabric.underlay));
  const ownZone = view.nodes.get(self)?.fabric?.zone;
  const nearby = new Set(
    current.flatMap(({ fabric: { zone, underlay, isEphemeral, isDisplaced } }) =>
      zone === ownZone && !isEphemeral && !isDisplaced ? underlay : [],
    ),
  );
  const tenantMachines = machines.map(({ name, fabric }) => {
    const { tenant = "", zone, vtepMac } = fabric;
    // Sites may use the same private address. Here, it is that of the lasting node in this zone.
    const underlay = fabric.underlay.filter((ip) => !areZonesApart(zone, ownZone) || !nearby.has(ip));
    // Otherwise a machine could report the address of a container as its own.
    const hostAddresses = underlay.filter((ip) => !view.pools.some((pool) => cidrContains(pool, ip)));
    return { name, tenant, underlay, vtepMac, hostAddresses, prefixes: prefixesOf(name) };
  });
  return {
    ...(machines.length > 0 && { tenantMachines }),
    ...(revoked.length > 0 && {
      revoked: {
        underlay: revoked.flatMap(({ fabric }) => fabric.underlay.filter((ip) => !inUse.has(ip))),
        prefixes: revoked.flatMap(({ name }) => prefixesOf(name)),
      },
    }),
  };
}

/** Returns a function for the prefixes of a node, without the static addresses that other nodes hold within its blocks. */
export function exclusivePrefixes({ prefixes }: Pick<Fabric, "prefixes">): (node: string) => Cidr[] {
  const isAddress = (cidr: Cidr) => cidrPrefix(cidr) === familyBits(cidrFamily(cidr));
  const statics = Map.groupBy(
    [...prefixes].flatMap(([node, held]) =>
      held.flatMap((each) => (isAddress(each.cidr) ? [{ node, ...each }] : [])),
    ),
    ({ network }) => network,
  );
  return (name) =>
    (prefixes.get(name) ?? []).flatMap(({ network, cidr }) => {
      if (isAddress(cidr)) return [cidr];
      const others = statics.get(network)?.flatMap((each) => (each.node === name ? [] : each.cidr));
      return rangeWithout(cidr, others ?? []);
    });
}
