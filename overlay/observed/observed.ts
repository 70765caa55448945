/**
 * The kernel's current state, as far as the plan needs it: Heddle's routes, the entries on its links, and the
 * paths to other nodes. Costs one dump per table, and no call per remote node except for its path. Paths are
 * cached while other programs' routes and addresses stay the same. `observeLinks` and `observeRules` renew a part of it.
 */

import { isDeepStrictEqual } from "node:util";
import type { Cidr, Family, Ip } from "../../base/addr/index.ts";
import {
  type Address,
  type Kernel,
  type Link,
  type LinkRef,
  localTable,
  mainTable,
  type Route,
  type RoutePath,
  type Rule,
  scopeUniverse,
} from "../../kernel/index.ts";
import type { NodeDesired } from "../desired.ts";
import { isOfEveryLink } from "../endpoint/churn.ts";
import {
  announcedTable,
  extensionTables,
  flushGuard,
  isDevice,
  isGateway,
  isHostEnd,
  isOurs,
  poolTable,
  routeProtocol,
} from "../entry/ownership.ts";
import { type EntryTable, entryKey, entryLink, metricOf, type TableEntry } from "../entry/table-entry.ts";
import { encryptedTable } from "../wireguard/index.ts";
import { type Dumps, kernelEntries } from "./kernel-entries.ts";
import type { PathCache } from "./path-cache.ts";

export interface NodeObserved {
  readonly links: readonly Link[];
  /** Addresses of every link, to find those of the underlay. */
  readonly addresses: readonly Address[];
  /** Heddle's own entries: see ownership.ts. */
  readonly entries: EntryTable;
  /** Destinations of other programs' routes, with the lowest metric of each. */
  readonly foreign: ReadonlyMap<Cidr, number>;
  readonly hostRouting: HostRouting;
  /** By destination; a destination without a path is absent. */
  readonly paths: ReadonlyMap<Ip, RoutePath>;
  /** Paths that need no tunnel, with keys from `pathKey`. */
  readonly proven: ReadonlySet<string>;
  /** By path joined with "/"; settings that this kernel lacks are absent. Those of links are in `links`. */
  readonly sysctls: ReadonlyMap<string, string>;
  /** Keys of settings that Heddle has changed on this host, in any run. */
  readonly changed: ReadonlySet<string>;
}

/** The ways on which other programs send packets. */
export interface HostRouting {
  /** Their unicast routes in the tables `main` and `default`. */
  readonly routes: readonly Route[];
  /** The families in which they have added policy rules. */
  readonly familiesWithRules: readonly Family[];
}

/** The state of tables and links, without the host's own settings. */
export type TablesObserved = Omit<NodeObserved, "sysctls" | "changed">;

export interface Dumped extends TablesObserved {
  /** A text that changes when another program's change may have altered a path to another node. */
  readonly routing: string;
}

/** Linux consults it after `main`. */
const defaultTable = 253;
/** Priority → table of the rules that Linux starts with. */
const initialRules = new Map([
  [0, localTable],
  [32_766, mainTable],
  [32_767, defaultTable],
]);

const noPaths: ReadonlySet<string> = new Set();

/** Reads tables and links; `observeSysctls` reads the settings. */
export async function observe(
  kernel: Kernel,
  desired: Pick<NodeDesired, "remotes">,
  cache: PathCache,
  proven: ReadonlySet<string> = noPaths,
): Promise<Dumped> {
  const [links, addresses, inMain, fallback, pools, announced, encrypted, local, neighbours, ...rules] =
    await Promise.all([
      kernel.links(),
      kernel.addresses(),
      kernel.routes({ table: mainTable }),
      kernel.routes({ table: defaultTable }),
      kernel.routes({ table: poolTable }),
      kernel.routes({ table: announcedTable }),
      kernel.routes({ table: encryptedTable }),
      kernel.routes({ table: localTable, protocol: routeProtocol }),
      kernel.neighbours(),
      kernel.rules(4),
      kernel.rules(6),
    ]);
  const devices = links.filter((link) => isDevice(link) && link.detail.kind === "vxlan");
  const fdb = (await Promise.all(devices.map(({ index }) => kernel.fdb(index)))).flat();
  const main = inMain.filter(isOfUse);
  const hostRouting = hostRoutingOf([...main, ...fallback], rules.flat());
  const routing = JSON.stringify([
    routableIn({ links, addresses }, hostRouting),
    main.filter((route) => route.protocol !== routeProtocol),
    rules.flat().filter((rule) => rule.protocol !== routeProtocol),
  ]);
  const paths = await cache.paths(kernel, desired, routing);
  const further = await Promise.all(Object.values(extensionTables).map((table) => kernel.routes({ table })));
  if (rules.flat().some(({ priority }) => priority === flushGuard.priority))
    further.push(
      (await kernel.routes({ protocol: routeProtocol })).filter(
        ({ table }) => table >= flushGuard.firstTable,
      ),
    );
  const routes = [...main, ...pools, ...announced, ...encrypted, ...local, ...further.flat()];
  const dumps = { links, addresses, routes, neighbours, fdb, rules: rules.flat() };
  return { links, addresses, ...sortOut(dumps), hostRouting, routing, paths, proven };
}

/**
 * Reads some links again, with all that is on them; a link that is gone may be among them. Returns undefined if a change may
 * reach beyond them: that of a device, or of the host's own addresses and routes.
 */
export async function observeLinks(
  kernel: Kernel,
  known: Dumped,
  refs: ReadonlySet<LinkRef>,
): Promise<Dumped | undefined> {
  const named = await Promise.all([...refs].map((ref) => kernel.link(ref)));
  const fresh = new Map(named.flatMap((link) => (link ? [[link.index, link] as const] : [])));
  const former = known.links.filter(
    ({ index, name }) => fresh.has(index) || refs.has(index) || refs.has(name),
  );
  const links = [...fresh.values()];
  const isRenamed = ({ index, name }: Link) => (fresh.get(index)?.name ?? name) !== name;
  if ([...former, ...links].some(isDevice) || former.filter(isHostEnd).some(isRenamed)) return undefined;

  const read = async <T>(of: (index: number) => Promise<readonly T[]>) =>
    (await Promise.all(links.map(({ index }) => of(index)))).flat();
  const addresses = await read((index) => kernel.addresses(index));
  const routes = (await read((linkIndex) => kernel.routes({ linkIndex }))).filter(isOfUse);
  const neighbours = await read((index) => kernel.neighbours(index));

  const indexes = new Set(former.map(({ index }) => index));
  const isOnThem = ({ linkIndex = 0 }: { readonly linkIndex?: number }) => indexes.has(linkIndex);
  const { hostRouting } = known;
  const before = routableIn({ links: former, addresses: known.addresses.filter(isOnThem) }, hostRouting);
  const ofHost = routes.filter(({ table }) => table === mainTable || table === defaultTable);
  const isLocal =
    isDeepStrictEqual(before, routableIn({ links, addresses }, hostRouting)) &&
    isDeepStrictEqual(hostRouting.routes.filter(isOnThem), hostRoutingOf(ofHost, []).routes) &&
    routes.every(({ protocol, table }) => protocol !== routeProtocol || table === mainTable);
  if (!isLocal) return undefined;

  const names = new Set(former.map(({ name }) => name));
  const entries = new Map(known.entries);
  if (names.size > 0)
    known.entries.forEach((entry, key) => {
      if (names.has(entryLink(entry) ?? "")) entries.delete(key);
    });
  for (const [key, entry] of sortOut({ links, addresses, routes, neighbours, fdb: [] }).entries)
    entries.set(key, entry);
  const kept = known.links
    .filter(({ index }) => !indexes.has(index) || fresh.has(index))
    .map((link) => fresh.get(link.index) ?? link);
  const isNew = ({ index }: Link) => !indexes.has(index);
  return {
    ...known,
    links: [...kept, ...links.filter(isNew)],
    // The others stay in the order of a dump, on which the choice of a source address may depend.
    addresses: [
      ...known.addresses.filter((address) => !isOnThem(address) || !isOfEveryLink(address.ip)),
      ...addresses.filter(({ ip }) => isOfEveryLink(ip)),
    ],
    entries,
  };
}

/** Reads Heddle's policy rules again. */
export async function observeRules(kernel: Kernel, known: Dumped): Promise<Dumped> {
  const rules = (await Promise.all([kernel.rules(4), kernel.rules(6)])).flat();
  const own = sortOut({ links: [], addresses: [], routes: [], neighbours: [], fdb: [], rules }).entries;
  const others = known.entries.entries().filter(([, { kind }]) => kind !== "rule");
  return { ...known, entries: new Map([...others, ...own]) };
}

/** Each link has a route to fe80::/64, which leads to no node and to no pool. */
function isOfUse({ to, protocol }: Route): boolean {
  return protocol === routeProtocol || !to.startsWith("fe80:");
}

function hostRoutingOf(routes: readonly Route[], rules: readonly Rule[]): HostRouting {
  const added = rules.filter(
    ({ protocol, priority, table }) => protocol !== routeProtocol && initialRules.get(priority) !== table,
  );
  return {
    routes: routes.filter(({ protocol, type }) => protocol !== routeProtocol && type === "unicast"),
    familiesWithRules: [...new Set(added.map(({ family }) => family))],
  };
}

/** Separates Heddle's entries from those of other programs. */
function sortOut(dumps: Dumps): Pick<NodeObserved, "entries" | "foreign"> {
  const devices = new Set(dumps.links.filter(isDevice).map(({ name }) => name));
  const ours = new Set([...devices, ...dumps.links.filter(isHostEnd).map(({ name }) => name)]);
  const entries = new Map<string, TableEntry>();
  const foreign = new Map<Cidr, number>();
  for (const entry of kernelEntries(dumps)) {
    if (isOurEntry(entry, ours, devices)) entries.set(entryKey(entry), entry);
    else if (entry.kind === "route" && entry.route.table === mainTable) {
      const { to } = entry.route;
      foreign.set(to, Math.min(metricOf(entry.route), foreign.get(to) ?? Number.POSITIVE_INFINITY));
    }
  }
  return { entries, foreign };
}

/** A device has all its addresses from a backend, except for the link-local one of IPv6, which is the kernel's. */
function isOurEntry(entry: TableEntry, ours: ReadonlySet<string>, devices: ReadonlySet<string>): boolean {
  switch (entry.kind) {
    case "address":
      return devices.has(entry.link)
        ? isGateway(entry.ip) || entry.scope === scopeUniverse
        : ours.has(entry.link) && isGateway(entry.ip);
    case "neighbour":
      return entry.neighbour.permanent && ours.has(entry.neighbour.link);
    case "fdb":
      // The others were learned, or belong to the port of a bridge itself.
      return ours.has(entry.entry.link) && entry.entry.permanent && entry.entry.destination !== undefined;
    case "route":
      return entry.route.protocol === routeProtocol;
    case "rule":
      return entry.rule.protocol === routeProtocol;
    default:
      return entry satisfies never;
  }
}

/**
 * Returns the links that may carry a path to another node, and the addresses that are more than part of a link. Only policy
 * rules can lead to a link that has neither such an address nor a route in the table `main`.
 */
function routableIn(
  { links, addresses }: Pick<Dumps, "links" | "addresses">,
  { familiesWithRules }: HostRouting,
) {
  const devices = new Set(links.filter(isDevice).map(({ index }) => index));
  const chosen = addresses.filter(({ ip, linkIndex }) => !isOfEveryLink(ip) && !devices.has(linkIndex));
  const indexes = new Set(chosen.map(({ linkIndex }) => linkIndex));
  const mayCarry = (link: Link) =>
    indexes.has(link.index) || (familiesWithRules.length > 0 && link.masterIndex === undefined);
  return [
    links.filter((link) => link.up && !isOurs(link) && mayCarry(link)).map(({ index }) => index),
    chosen,
  ];
}
