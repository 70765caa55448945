/**
 * The kernel's current state, as far as the plan needs it: Heddle's routes, the entries on its links, and the
 * paths to other nodes. Costs one dump per table, and no call per remote node except for its path. Paths are
 * cached while other programs' routes and addresses stay the same.
 */

import type { Cidr, Family, Ip } from "../../base/addr/index.ts";
import {
  type Address,
  type Kernel,
  type Link,
  localTable,
  mainTable,
  type Route,
  type RoutePath,
  type Rule,
  scopeUniverse,
} from "../../kernel/index.ts";
import type { NodeDesired } from "../desired.ts";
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
import { type EntryTable, entryKey, metricOf, type TableEntry } from "../entry/table-entry.ts";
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
): Promise<TablesObserved> {
  const [links, addresses, main, fallback, pools, announced, encrypted, local, neighbours, ...rules] =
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
  const paths = await cache.paths(kernel, desired, foreignState(links, addresses, main, rules.flat()));
  const further = await Promise.all(Object.values(extensionTables).map((table) => kernel.routes({ table })));
  if (rules.flat().some(({ priority }) => priority === flushGuard.priority))
    further.push(
      (await kernel.routes({ protocol: routeProtocol })).filter(
        ({ table }) => table >= flushGuard.firstTable,
      ),
    );
  const routes = [...main, ...pools, ...announced, ...encrypted, ...local, ...further.flat()];
  const dumps = { links, addresses, routes, neighbours, fdb, rules: rules.flat() };
  const hostRouting = hostRoutingOf([...main, ...fallback], dumps.rules);
  return { links, addresses, ...sortOut(dumps), hostRouting, paths, proven };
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

/** A text that changes when another program's change may have altered a path to another node. */
function foreignState(
  links: readonly Link[],
  addresses: readonly Address[],
  routes: readonly Route[],
  rules: readonly Rule[],
): string {
  const ours = new Set(links.filter(isOurs).map((link) => link.index));
  return JSON.stringify([
    links.filter((link) => !isOurs(link)).map(({ index, up }) => [index, up]),
    addresses.filter((address) => !ours.has(address.linkIndex)),
    routes.filter((route) => route.protocol !== routeProtocol),
    rules.filter((rule) => rule.protocol !== routeProtocol),
  ]);
}
