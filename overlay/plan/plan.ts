/**
 * The difference between desired and observed state, as operations in an order that never interrupts traffic:
 * settings, devices, then entries after those that they depend on (address, neighbour, FDB, route). Removal
 * runs in reverse (route first). After a plan is applied, the next one is empty.
 */
import type { KernelOperation, Link } from "../../kernel/index.ts";
import type { NodeDesired } from "../desired.ts";
import { isHostEnd } from "../entry/ownership.ts";
import {
  type EntryTable,
  entryLink,
  entryOperation,
  isSameEntry,
  type TableEntry,
} from "../entry/table-entry.ts";
import { planOwnSource } from "../host/own-source.ts";
import { planSysctls } from "../host/sysctls.ts";
import { kernelHasIpv6 } from "../observed/kernel-entries.ts";
import type { NodeObserved } from "../observed/observed.ts";
import { type Design, designNode } from "./design.ts";
import { planDevices } from "./devices.ts";
import { withIndexes } from "./link-index.ts";

/** Names of host ends that the plan must not change, nor any entry on them: their attachment is in progress. */
export type Spared = ReadonlySet<string>;

const putOrder: Readonly<Record<TableEntry["kind"], number>> = {
  address: 0,
  neighbour: 1,
  fdb: 2,
  route: 3,
  rule: 4,
};

export function planNode(
  desired: NodeDesired,
  observed: NodeObserved,
  spared: Spared = new Set(),
): readonly KernelOperation[] {
  return planDesign(designNode(desired, observed), desired, observed, spared);
}

export function planDesign(
  design: Design,
  desired: NodeDesired,
  observed: NodeObserved,
  spared: Spared,
): readonly KernelOperation[] {
  // The mesh creates and changes its own link.
  const links = observed.links.filter(({ name }) => name !== desired.self.wireguard?.link);
  const devices = planDevices(design.devices, links, {
    hasIpv6: kernelHasIpv6(observed.links),
    isAttaching: spared.size > 0,
  });
  const dropped = new Set([...spared, ...devices.gone]);
  const orphans = orphanLinks(desired, observed, spared);
  const { puts, deletes } = diffEntries(design.entries, observed.entries, dropped, spared);
  const operations = [
    ...planSysctls(desired, observed, design.entries),
    ...devices.puts,
    ...endpointLinks(design, observed, spared, devices.gone),
    ...puts,
    ...planOwnSource(desired, design.entries, observed, devices.gone),
    ...deletes,
    ...devices.deletes,
    ...orphans.map((link): KernelOperation => ({ op: "link.delete", link: link.index })),
  ];
  const known = observed.links.filter((link) => !devices.gone.has(link.name));
  return withIndexes(operations, new Map(known.map((link) => [link.name, link.index])));
}

/** Returns the host ends that no endpoint claims. */
export function orphanLinks(
  desired: Pick<NodeDesired, "endpoints">,
  observed: Pick<NodeObserved, "links">,
  spared: Spared,
): Link[] {
  const claimed = new Set(desired.endpoints.map((endpoint) => endpoint.hostIfname));
  return observed.links.filter(
    (link) => isHostEnd(link) && !claimed.has(link.name) && !spared.has(link.name),
  );
}

/**
 * Treats observed entries on a link in `dropped` as already removed, and desired ones on a link in `spared` as
 * present.
 */
function diffEntries(
  desired: EntryTable,
  observed: EntryTable,
  dropped: ReadonlySet<string>,
  spared: Spared,
): { puts: KernelOperation[]; deletes: KernelOperation[] } {
  const on = (entry: TableEntry, links: ReadonlySet<string>) =>
    links.size > 0 && links.has(entryLink(entry) ?? "");
  const puts: TableEntry[] = [];
  const deletes: TableEntry[] = [];
  let desiredCount = 0;
  for (const [key, entry] of desired) {
    const there = observed.get(key);
    if (there !== undefined) desiredCount++;
    const stands = there !== undefined && !on(there, dropped) && isSameEntry(there, entry);
    if (!stands && !on(entry, spared)) puts.push(entry);
  }
  if (desiredCount < observed.size)
    for (const [key, entry] of observed) if (!desired.has(key) && !on(entry, dropped)) deletes.push(entry);
  return {
    puts: ranked(puts, 1).map((entry) => entryOperation("put", entry)),
    deletes: ranked(deletes, -1).map((entry) => entryOperation("delete", entry)),
  };
}

/** A stable sort in linear time: 30,000 entries have only a few ranks. */
function ranked(entries: readonly TableEntry[], direction: 1 | -1): TableEntry[] {
  const groups = [...Map.groupBy(entries, rank)].sort(([a], [b]) => direction * (a - b));
  return ([] as TableEntry[]).concat(...groups.map(([, group]) => group));
}

/**
 * Sort position of an entry. Rules are ordered by priority: without the first rule of a pool, the second one
 * would cut off the pool's traffic.
 */
function rank(entry: TableEntry): number {
  return putOrder[entry.kind] + (entry.kind === "rule" ? entry.rule.priority : 0);
}

/** Restores the state of the host ends, on which the containers' permanent neighbour entries rely. */
function endpointLinks(
  design: Design,
  observed: NodeObserved,
  spared: Spared,
  gone: ReadonlySet<string>,
): KernelOperation[] {
  const links = new Map(observed.links.map((link) => [link.name, link]));
  return design.endpoints.flatMap(({ hostIfname, hostMac: mac, mtu, segment }): KernelOperation[] => {
    const link = links.get(hostIfname);
    if (!link || spared.has(hostIfname)) return [];
    const bridge = segment?.bridge.name;
    const isPlaced =
      bridge === undefined
        ? link.masterIndex === undefined
        : link.hairpin && link.masterIndex === links.get(bridge)?.index && !gone.has(bridge);
    if (link.up && link.mac === mac && link.mtu === mtu && isPlaced) return [];
    // Another program's bridge would take all packets of a routed container.
    const port =
      bridge === undefined ? !isPlaced && { masterIndex: 0 } : { masterIndex: bridge, hairpin: true };
    return [{ op: "link.change", link: link.index, change: { mac, mtu, up: true, ...port } }];
  });
}
