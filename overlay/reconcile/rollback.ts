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
import { acceptChain, isDevice, nftFamily, nftTableName, vxlanDevice } from "../entry/ownership.ts";
import type { TableEntry } from "../entry/table-entry.ts";
import { planRemoval } from "../host/host-state.ts";
import { deniedChain } from "../nft/denied.ts";
import { filterRollback } from "../nft/docker-filter.ts";
import { routedClientsChain } from "../nft/routed-clients.ts";
import { deleteTable } from "../nft/ruleset.ts";
import { observe, type TablesObserved } from "../observed/observed.ts";
import { PathCache } from "../observed/path-cache.ts";
import { policyTableName } from "../policy/filter-table.ts";
import { endedTableName, segmentFamily } from "../policy/script.ts";
import { removeFloatingAddresses } from "../public-addresses/index.ts";
import { servicesTableName } from "../service-addresses/script.ts";
import { listFilters } from "./docker-filter.ts";

/** The releases to which a node can return. */
export type RollbackTarget = "0.1.0" | "0.2.0" | "0.3.0" | "0.4.0" | "0.5.0" | "0.6.0" | "0.7.0" | "0.8.0";

interface Unknown {
  readonly tables: readonly (readonly [family: string, name: string])[];
  readonly hasEntry: (entry: TableEntry) => boolean;
  readonly hasDevice: (name: string) => boolean;
}

/** Kernel state of this release that each earlier one does not know. */
const unknownTo: Readonly<Record<RollbackTarget, Unknown>> = {
  "0.1.0": {
    tables: [
      [nftFamily, policyTableName],
      [segmentFamily, policyTableName],
      [nftFamily, servicesTableName],
      [segmentFamily, nftTableName],
    ],
    hasEntry: (entry) => entry.kind === "rule" || (entry.kind === "route" && entry.route.table !== mainTable),
    hasDevice: (name) => name !== vxlanDevice,
  },
  "0.2.0": { tables: [[segmentFamily, nftTableName]], hasEntry: () => false, hasDevice: () => false },
  "0.3.0": { tables: [], hasEntry: () => false, hasDevice: () => false },
  "0.4.0": { tables: [], hasEntry: () => false, hasDevice: () => false },
  "0.5.0": { tables: [], hasEntry: () => false, hasDevice: () => false },
  "0.6.0": { tables: [], hasEntry: () => false, hasDevice: () => false },
  "0.7.0": { tables: [], hasEntry: () => false, hasDevice: () => false },
  "0.8.0": { tables: [], hasEntry: () => false, hasDevice: () => false },
};

/** Returns the steps, one line per step; without `isDryRun` it also takes them. @throws KERNEL_REFUSED */
export async function rollBackKernel(
  kernel: Kernel,
  target: RollbackTarget,
  isDryRun: boolean,
): Promise<readonly string[]> {
  const unknown = unknownTo[target];
  const observed = await observe(kernel, { remotes: [] }, new PathCache());
  const operations = removals(unknown, observed);
  const unknownTables =
    target >= "0.6.0" ? unknown.tables : [...unknown.tables, [nftFamily, endedTableName] as const];
  const listed = await Promise.all(unknownTables.map(([family, name]) => kernel.nftTable(family, name)));
  const tables = unknownTables.filter((_table, i) => listed[i] !== undefined);
  // Releases before 0.4.0 lack public addresses. Each removes their routes and rules itself.
  const addresses = target >= "0.4.0" ? [] : await removeFloatingAddresses(kernel, isDryRun);
  const ofDocker = target >= "0.8.0" ? [] : (await listFilters(kernel)).flatMap(filterRollback);
  const chains = target < "0.9.0" ? await chainNames(kernel) : [];
  if (!isDryRun) {
    if (ofDocker.length > 0) await kernel.nftApply(ofDocker);
    await applyAll(kernel, operations);
    if (tables.length > 0)
      await kernel.nftApply(tables.flatMap(([family, name]) => deleteTable(name, family)));
  }
  const names = new Map(observed.links.map(({ index, name }) => [index, name]));
  return [
    ...addresses,
    ...operations.map((operation) => describeOperation(operation, (index) => names.get(index))),
    ...(ofDocker.length > 0 ? [`replace the chain ${acceptChain} of iptables by rules in DOCKER-USER`] : []),
    ...tables.map(([family, name]) => `nft delete table ${family} ${name}`),
    ...(chains.includes(deniedChain) || chains.includes("tenant_floor4")
      ? [
          `release ${target} will open the denied ranges and the nodes to this node's containers; stop them first`,
        ]
      : []),
    ...(chains.includes(routedClientsChain)
      ? [`release ${target} will leave routed clients to the firewall, and no longer close networks to them`]
      : []),
  ];
}

async function chainNames(kernel: Kernel): Promise<readonly string[]> {
  const objects = (await kernel.nftTable(nftFamily, nftTableName)) ?? [];
  return objects.flatMap((object) => (object as { chain?: { name?: string } }).chain?.name ?? []);
}

/** A purge of only the unknown part, which has the safe order of rules, routes and links. */
function removals({ hasEntry, hasDevice }: Unknown, observed: TablesObserved): readonly KernelOperation[] {
  const entries = new Map(observed.entries.entries().filter(([, entry]) => hasEntry(entry)));
  const links = observed.links.filter((link) => isDevice(link) && hasDevice(link.name));
  return planRemoval({ entries, links });
}
