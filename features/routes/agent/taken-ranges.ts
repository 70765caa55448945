/**
 * Finds the ranges whose packets this host does not send where their route leads. It asks Linux for the way of a client's packet, so
 * it needs no list of causes, such as the rules of a VPN, a VRF or a local route. The samples are the ends of the range, and of every
 * rule and route that Linux tries before the route's own.
 *
 * Cost: a dump of the rules and of those tables, and one lookup per sample and admitted pool.
 */
import {
  type Cidr,
  cidrContains,
  cidrContainsCidr,
  cidrFamily,
  cidrOverlaps,
  type Ip,
  isWithin,
  rangeSamples,
} from "../../../base/addr/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { chosenRoute, type Kernel, type Route, type RoutedPacket } from "../../../kernel/index.ts";
import { extensionRulePriority, extensionTables, routeProtocol } from "../../../overlay/index.ts";
import { type HostWays, ownWay } from "./host-ways.ts";
import { type NodeRoute, usesTunnel } from "./routing.ts";

export type TakenRange = Problem<"route-range-taken">;

export interface TakenRangeFacts {
  readonly kernel: Pick<Kernel, "routes" | "rules" | "routeTo" | "link">;
  readonly routes: readonly NodeRoute[];
  readonly host: Pick<HostWays, "addresses" | "bridges">;
  /** The ranges that the host itself uses. */
  readonly hostRanges: readonly Cidr[];
  /** The addresses of this node's containers. */
  readonly local: readonly Ip[];
  /** One address of each block of the other nodes. */
  readonly remote: readonly Ip[];
}

interface Sender extends RoutedPacket {
  /** The table that must decide; undefined if the packet must go where the host's own go. */
  readonly table: number | undefined;
}

const loopbackIndex = 1;
const { plainTable, encryptedTable, hostsTable } = extensionTables;

/** Returns at most one finding per route. @throws KERNEL_REFUSED */
export async function findTakenRanges(facts: TakenRangeFacts): Promise<TakenRange[]> {
  const { kernel } = facts;
  const families = [...new Set(facts.routes.map(({ range }) => cidrFamily(range)))];
  const rules = (await Promise.all(families.map((family) => kernel.rules(family))))
    .flat()
    .filter(
      ({ priority, protocol }) => priority <= extensionRulePriority.pools && protocol !== routeProtocol,
    );
  const tables = new Set([plainTable, encryptedTable, hostsTable, ...rules.map(({ table }) => table)]);
  const routes = (await Promise.all([...tables].map((table) => kernel.routes({ table })))).flat();
  const { own = [], foreign = [] } = Object.groupBy(routes, ({ protocol }) =>
    protocol === routeProtocol ? "own" : "foreign",
  );
  const prefixes = [...rules, ...foreign].flatMap(({ to }) => to ?? []);
  const found: TakenRange[] = [];
  for (const route of facts.routes) {
    const samples = rangeSamples(route.range, prefixes, facts.host.addresses);
    const taken = byBridge(route, facts) ?? (await byRouting(route, samples, own, facts));
    if (taken) found.push(taken);
  }
  return found;
}

/** The host keeps its own subnets. Containers lose only a bridge's address, and those that Docker's rules guard. */
function byBridge(route: NodeRoute, { host, hostRanges, local }: TakenRangeFacts): TakenRange | undefined {
  const { range } = route;
  const hasClients = usesTunnel(route) && local.some((ip) => isWithin(route.pools, ip));
  const subnet = host.bridges.guestSubnets.find((each) =>
    hostRanges.includes(range) ? cidrOverlaps(each, range) : hasClients && cidrContainsCidr(each, range),
  );
  return subnet && { code: "route-range-taken", facts: { kind: "bridge", range, subnet } };
}

async function byRouting(
  route: NodeRoute,
  samples: readonly Ip[],
  own: readonly Route[],
  facts: TakenRangeFacts,
): Promise<TakenRange | undefined> {
  const { kernel } = facts;
  const nameOf = async (index: number | undefined) =>
    index === undefined ? undefined : (await kernel.link(index))?.name;
  for (const sender of await sendersOf(route, facts))
    for (const address of samples) {
      const isDecisive = ({ table, type, to }: Route) =>
        table === sender.table && type === "unicast" && cidrContains(to, address);
      const wanted = sender.table ? own.find(isDecisive) : await chosenRoute(kernel, address, ownWay);
      // A missing gateway or exit has a problem of its own.
      if (!wanted || isWithin(route.held, address)) continue;
      const path = await chosenRoute(kernel, address, sender);
      if (path?.linkIndex === wanted.linkIndex) continue;
      const [link, from] = await Promise.all([path?.linkIndex, sender.linkIndex].map(nameOf));
      // The container has ended.
      if (sender.source && from === undefined) break;
      const lookup = sender.source && from ? [address, "from", sender.source, "iif", from] : [address];
      return {
        code: "route-range-taken",
        facts: { kind: "routing", range: route.range, address, link, lookup },
      };
    }
  return undefined;
}

async function sendersOf(route: NodeRoute, { kernel, local, remote }: TakenRangeFacts): Promise<Sender[]> {
  const senders: Sender[] = route.captured.length > 0 ? [{ table: hostsTable }] : [];
  for (const pool of route.pools) {
    const table = route.encrypted.includes(pool) ? encryptedTable : plainTable;
    const add = async (addresses: readonly Ip[], sender: Sender) => {
      const source = addresses.find((ip) => cidrContains(pool, ip));
      const path = source && (await chosenRoute(kernel, source));
      if (source && path && path.linkIndex !== loopbackIndex)
        senders.push({ ...sender, source, linkIndex: path.linkIndex });
    };
    await add(local, { table: usesTunnel(route) ? table : undefined });
    if (route.role !== "client")
      await add(remote, route.role === "exit" ? { table: undefined, ...ownWay } : { table });
  }
  return senders;
}
