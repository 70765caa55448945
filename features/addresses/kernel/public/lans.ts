/**
 * The LANs on which a node can answer for an address: the Ethernet links to which the host routes it without a gateway. So
 * an operator can add a range that is outside of the link's subnet with `ip route add RANGE dev LINK`.
 *
 * Cost: one dump each of links, addresses, neighbours and the main table.
 */
import {
  type Cidr,
  cidrContains,
  cidrFamily,
  cidrPrefix,
  familyOf,
  type Ip,
  isLinkLocal,
  type Mac,
} from "../../../../base/addr/index.ts";
import {
  applyAll,
  describeOperation,
  type Kernel,
  type KernelOperation,
  mainTable,
} from "../../../../kernel/index.ts";
import { isOurs, routeProtocol } from "../../../../overlay/index.ts";

export interface Lan {
  readonly subnet: Cidr;
  readonly link: string;
  readonly linkIndex: number;
  readonly mac: Mac;
  /** The node's own address on the link. */
  readonly source: Ip;
  /** Other hosts of the link, whose answers show that it works. */
  readonly witnesses: readonly Ip[];
}

export interface LanFacts {
  /** The longest prefix first. */
  readonly lans: readonly Lan[];
  /** A host with two links on one LAN receives its own frames. */
  readonly ownMacs: ReadonlySet<Mac>;
}

const witnessesMax = 4;

export async function readLans(kernel: Kernel): Promise<LanFacts> {
  const [links, addresses, routes, neighbours] = await Promise.all([
    kernel.links(),
    kernel.addresses(),
    kernel.routes({ table: mainTable }),
    kernel.neighbours(),
  ]);
  const usable = new Map(
    links.filter((link) => link.up && link.name !== "lo" && !isOurs(link)).map((link) => [link.index, link]),
  );
  const gateways = new Set(routes.flatMap(({ to, via }) => (cidrPrefix(to) === 0 && via) || []));
  const lans = routes.flatMap(({ to: subnet, type, via, protocol, linkIndex = 0 }): Lan[] => {
    const { name: link, mac } = usable.get(linkIndex) ?? {};
    if (!link || !mac || via || type !== "unicast" || protocol === routeProtocol || cidrPrefix(subnet) === 0)
      return [];
    const isHere = (entry: { readonly linkIndex: number; readonly ip: Ip }) =>
      entry.linkIndex === linkIndex && familyOf(entry.ip) === cidrFamily(subnet);
    const own = addresses.filter(isHere).map(({ ip }) => ip);
    const source = own.find((ip) => cidrContains(subnet, ip)) ?? own.find((ip) => !isLinkLocal(ip)) ?? own[0];
    const known = neighbours.filter((each) => isHere(each) && each.mac).map(({ ip }) => ip);
    const witnesses = known
      .toSorted((a, b) => Number(gateways.has(b)) - Number(gateways.has(a)))
      .slice(0, witnessesMax);
    return source ? [{ subnet, link, linkIndex, mac, source, witnesses }] : [];
  });
  return {
    lans: lans.toSorted((a, b) => cidrPrefix(b.subnet) - cidrPrefix(a.subnet)),
    ownMacs: new Set([...usable.values()].flatMap(({ mac }) => mac ?? [])),
  };
}

export function lanOf({ lans }: LanFacts, address: Ip): Lan | undefined {
  return lans.find(({ subnet }) => cidrContains(subnet, address));
}

/** Returns the steps, one line per step; without `isDryRun` it also takes them. @throws KERNEL_REFUSED */
export async function removeFloatingAddresses(kernel: Kernel, isDryRun: boolean): Promise<readonly string[]> {
  const floating = (await kernel.floatingAddresses?.()) ?? [];
  if (floating.length === 0) return [];
  const names = new Map((await kernel.links()).map(({ index, name }) => [index, name]));
  const operations = floating.map(
    ({ linkIndex, ip, prefix }): KernelOperation => ({ op: "address.delete", link: linkIndex, ip, prefix }),
  );
  if (!isDryRun) await applyAll(kernel, operations);
  return operations.map((operation) => describeOperation(operation, (index) => names.get(index)));
}
