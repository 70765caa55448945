/**
 * Removes the kernel state that an earlier release does not know. That release would neither update nor purge it: a
 * forgotten policy table closes every new container. All other state stays, so containers keep their connections.
 */
import {
  applyAll,
  describeOperation,
  type Kernel,
  type KernelOperation,
  mainTable,
} from "../../kernel/index.ts";
import {
  acceptChain,
  extensionTables,
  isDevice,
  nftFamily,
  nftTableName,
  vxlanDevice,
} from "../entry/ownership.ts";
import type { TableEntry } from "../entry/table-entry.ts";
import { planRemoval } from "../host/host-state.ts";
import { deniedChain } from "../nft/denied.ts";
import { filterRollback } from "../nft/docker-filter.ts";
import { routedClientsChain } from "../nft/routed-clients.ts";
import { deleteTable } from "../nft/ruleset.ts";
import { observe, type TablesObserved } from "../observed/observed.ts";
import { PathCache } from "../observed/path-cache.ts";
import { policyTableName } from "../policy/filter-table.ts";
import { crowdedTableName, endedTableName, segmentFamily } from "../policy/script.ts";
import { removeFloatingAddresses } from "../public-addresses/index.ts";
import { servicesTableName } from "../service-addresses/script.ts";
import { listFilters } from "./docker-filter.ts";

/** The nftables tables that the earlier release would neither update nor remove, by the feature that has brought them. */
const tablesByFeature = [
  ["policies", nftFamily, policyTableName],
  ["policies", segmentFamily, policyTableName],
  ["services", nftFamily, servicesTableName],
  ["frame-table", segmentFamily, nftTableName],
  ["ended-connections", nftFamily, endedTableName],
  ["conntrack-room", nftFamily, crowdedTableName],
] as const;

/** Rows of control/release/ways-back.ts. */
type KernelFeature =
  | (typeof tablesByFeature)[number][0]
  | "wireguard"
  | "routes"
  | "public-addresses"
  | "forward-chain"
  | "denied-ranges"
  | "routed-clients";

interface EarlierRelease {
  readonly version: string;
  readonly lacks: (feature: KernelFeature) => boolean;
}

/** Returns the steps, one line per step; without `isDryRun` it also takes them. @throws KERNEL_REFUSED */
export async function rollBackKernel(
  kernel: Kernel,
  { version, lacks }: EarlierRelease,
  isDryRun: boolean,
): Promise<readonly string[]> {
  const observed = await observe(kernel, { remotes: [] }, new PathCache());
  const ofRoutes = lacks("routes") ? removalsOfRoutes(observed) : [];
  const operations = lacks("wireguard") ? removalsForFirstRelease(observed) : ofRoutes;
  const unknownTables = tablesByFeature.filter(([feature]) => lacks(feature));
  const listed = await Promise.all(unknownTables.map(([, family, name]) => kernel.nftTable(family, name)));
  const tables = unknownTables.filter((_table, i) => listed[i] !== undefined);
  // Such a release removes the routes and rules of public addresses itself.
  const addresses = lacks("public-addresses") ? await removeFloatingAddresses(kernel, isDryRun) : [];
  const ofDocker = lacks("forward-chain") ? (await listFilters(kernel)).flatMap(filterRollback) : [];
  const chains = await chainNames(kernel);
  if (!isDryRun) {
    if (ofDocker.length > 0) await kernel.nftApply(ofDocker);
    await applyAll(kernel, operations);
    if (tables.length > 0) {
      // Linux empties the maps of a deleted table while packets are still in its chains, which would then refuse them.
      await kernel.nftApply(tables.map(([, family, name]) => ({ flush: { table: { family, name } } })));
      await kernel.nftApply(tables.flatMap(([, family, name]) => deleteTable(name, family)));
    }
  }
  const names = new Map(observed.links.map(({ index, name }) => [index, name]));
  return [
    ...addresses,
    ...operations.map((operation) => describeOperation(operation, (index) => names.get(index))),
    ...(ofDocker.length > 0 ? [`replace the chain ${acceptChain} of iptables by rules in DOCKER-USER`] : []),
    ...tables.map(([, family, name]) => `nft delete table ${family} ${name}`),
    ...(lacks("denied-ranges") && (chains.includes(deniedChain) || chains.includes("tenant_floor4"))
      ? [
          `release ${version} will open the denied ranges and the nodes to this node's containers; stop them first`,
        ]
      : []),
    ...(lacks("routed-clients") && chains.includes(routedClientsChain)
      ? [`release ${version} will leave routed clients to the firewall, and no longer close networks to them`]
      : []),
  ];
}

async function chainNames(kernel: Kernel): Promise<readonly string[]> {
  const objects = (await kernel.nftTable(nftFamily, nftTableName)) ?? [];
  return objects.flatMap((object) => (object as { chain?: { name?: string } }).chain?.name ?? []);
}

/** A node keeps these for some seconds after the removal of the last route. */
function removalsOfRoutes(observed: TablesObserved): readonly KernelOperation[] {
  const tables: readonly (number | undefined)[] = Object.values(extensionTables);
  const isOfRoutes = (entry: TableEntry) =>
    (entry.kind === "rule" && tables.includes(entry.rule.table)) ||
    (entry.kind === "route" && tables.includes(entry.route.table));
  const entries = new Map(observed.entries.entries().filter(([, entry]) => isOfRoutes(entry)));
  return planRemoval({ entries, links: [] });
}

/** Release 0.1.0 knows only the main table and the VXLAN device. A purge has the safe order of rules, routes and links. */
function removalsForFirstRelease(observed: TablesObserved): readonly KernelOperation[] {
  const isUnknown = (entry: TableEntry) =>
    entry.kind === "rule" || (entry.kind === "route" && entry.route.table !== mainTable);
  const entries = new Map(observed.entries.entries().filter(([, entry]) => isUnknown(entry)));
  const links = observed.links.filter((link) => isDevice(link) && link.name !== vxlanDevice);
  return planRemoval({ entries, links });
}
