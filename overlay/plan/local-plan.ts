/**
 * The plan for a container's start, and for a veth of another program. It designs and compares only the entries of the links that
 * have changed since a plan that left nothing to do. The others cost one comparison by identity each. Pure.
 *
 * It serves only the changes that are known to end at their link, and returns undefined for all others, such as a container's
 * stop. A property test compares it with the whole plan (plan.ts).
 */
import { isDeepStrictEqual } from "node:util";
import type { KernelOperation, Link } from "../../kernel/index.ts";
import { isSameFabric, type NodeDesired } from "../desired.ts";
import { isOfEveryLink } from "../endpoint/churn.ts";
import { hostEntries } from "../endpoint/entries.ts";
import { isOurs } from "../entry/ownership.ts";
import {
  type EntryTable,
  entryKey,
  familyOfEntry,
  isSameEntry,
  type TableEntry,
} from "../entry/table-entry.ts";
import { kernelHasIpv6 } from "../observed/kernel-entries.ts";
import type { NodeObserved } from "../observed/observed.ts";
import { type Design, isOvertaken } from "./design.ts";
import { flushGuardEntries } from "./flush-guard.ts";
import { loopbackRoutes } from "./loopback-routes.ts";
import { orphanLinks, planDesign } from "./plan.ts";

/** A plan that has spared no link. If it is a whole plan, it had no operations. */
export interface BasePlan {
  readonly desired: NodeDesired;
  readonly observed: NodeObserved;
  readonly design: Design;
  /** The host ends on which the plan had operations, whose effect is yet to be seen. */
  readonly unconfirmed: readonly string[];
}

export interface LocalPlan extends BasePlan {
  readonly operations: readonly KernelOperation[];
}

export function planLocal(
  base: BasePlan,
  desired: NodeDesired,
  observed: NodeObserved,
): LocalPlan | undefined {
  if (!hasSameSurroundings(base, desired, observed)) return undefined;
  const { published = [] } = desired;
  const started = additions(base.desired.endpoints, desired.endpoints);
  const opened = additions(base.desired.published ?? [], published);
  const changed = changedLinks(base.observed.links, observed.links);
  if (!started || !opened || !changed.every((link) => endsAtLink(link, observed))) return undefined;

  const names = new Set([
    ...base.unconfirmed,
    ...changed.map(({ name }) => name),
    ...started.map(({ hostIfname }) => hostIfname),
  ]);
  const openedIps = new Set(opened.map(({ ip }) => ip));
  const endpoints = desired.endpoints.filter(
    ({ hostIfname, addresses }) =>
      names.has(hostIfname) || (openedIps.size > 0 && addresses.some((ip) => openedIps.has(ip))),
  );
  const claimed = new Set(endpoints.map(({ hostIfname }) => hostIfname));
  const links = observed.links.filter(({ name }) => names.has(name) || claimed.has(name));
  const hostEnds = orphanLinks({ endpoints: [] }, { links }, new Set());
  const isPaired = hostEnds.length === endpoints.length && hostEnds.every(({ name }) => claimed.has(name));
  if (!isPaired || endpoints.some(({ segment }) => segment)) return undefined;

  const ips = new Set(endpoints.flatMap(({ addresses }) => addresses));
  const part = { ...desired, endpoints, published: published.filter(({ ip }) => ips.has(ip)) };
  const own = entriesOf(part, base.design.entries, observed);
  if (!own || !changedKeys(base.observed.entries, observed.entries).every((key) => own.has(key)))
    return undefined;

  const current = new Map(own.keys().flatMap((key) => pairAt(observed.entries, key)));
  const operations = planDesign(
    { ...base.design, devices: [], endpoints, entries: own },
    part,
    { ...observed, links: hostEnds, addresses: [], entries: current },
    new Set(),
  );
  const design = {
    ...base.design,
    endpoints: desired.endpoints,
    entries: withEntries(base.design.entries, own),
  };
  return { desired, observed, design, operations, unconfirmed: operations.length > 0 ? [...claimed] : [] };
}

/** A dump renews `hostRouting`, so its identity also vouches for the host's addresses and for the routes of other programs. */
function hasSameSurroundings(base: BasePlan, desired: NodeDesired, observed: NodeObserved): boolean {
  const before = base.observed;
  return (
    before.hostRouting === observed.hostRouting &&
    before.paths === observed.paths &&
    before.proven === observed.proven &&
    isDeepStrictEqual([before.sysctls, before.changed], [observed.sysctls, observed.changed]) &&
    // An extension may depend on anything.
    desired.extension === undefined &&
    isSameFabric(base.desired, desired) &&
    base.design.problems.every(({ code }) => code === "OVERLAY_REMOTE_UNREACHABLE")
  );
}

/** Returns the new items; undefined if one is gone. */
function additions<T>(before: readonly T[], now: readonly T[]): T[] | undefined {
  const gone = new Set(before);
  const added = new Map(now.filter((item) => !gone.delete(item)).map((item) => [JSON.stringify(item), item]));
  return gone.values().every((item) => added.delete(JSON.stringify(item))) ? [...added.values()] : undefined;
}

/** Returns a changed link in both of its states. */
function changedLinks(before: readonly Link[], now: readonly Link[]): Link[] {
  const gone = new Set(before);
  const added = now.filter((link) => !gone.delete(link));
  const lacks = (links: readonly Link[]) => (link: Link) =>
    !links.some((other) => other.index === link.index && isDeepStrictEqual(other, link));
  return [...[...gone].filter(lacks(added)), ...added.filter(lacks([...gone]))];
}

/** True for a container's veth, of Heddle or on another program's bridge, that the host does not use for itself. */
function endsAtLink(link: Link, { links, addresses, hostRouting }: NodeObserved): boolean {
  const isItsBridge = (other: Link) =>
    other.index === link.masterIndex && other.detail.kind === "bridge" && !isOurs(other);
  return (
    link.detail.kind === "veth" &&
    (isOurs(link) || links.some(isItsBridge)) &&
    !addresses.some(({ linkIndex, ip }) => linkIndex === link.index && !isOfEveryLink(ip)) &&
    !hostRouting.routes.some(({ linkIndex }) => linkIndex === link.index)
  );
}

/** Returns the entries that exist because of the endpoints; undefined if one of them has a conflict. */
function entriesOf(part: NodeDesired, others: EntryTable, observed: NodeObserved): EntryTable | undefined {
  const { endpoints, published = [] } = part;
  const hasIpv6 = kernelHasIpv6(observed.links);
  const all = [
    ...endpoints.flatMap(hostEntries),
    ...loopbackRoutes(published, endpoints),
    ...flushGuardEntries(part),
  ];
  const entries = new Map<string, TableEntry>();
  for (const entry of all.filter((each) => hasIpv6 || familyOfEntry(each) !== 6)) {
    const key = entryKey(entry);
    const rival = entries.get(key) ?? others.get(key) ?? entry;
    if (isOvertaken(entry, observed) || !isSameEntry(rival, entry)) return undefined;
    entries.set(key, entry);
  }
  return entries;
}

function changedKeys(before: EntryTable, now: EntryTable): string[] {
  const keys: string[] = [];
  if (before === now) return keys;
  let keptCount = 0;
  now.forEach((entry, key) => {
    const former = before.get(key);
    if (former) keptCount++;
    if (former !== entry && !(former && isSameEntry(former, entry))) keys.push(key);
  });
  return keptCount === before.size ? keys : [...keys, ...before.keys().filter((key) => !now.has(key))];
}

function pairAt(entries: EntryTable, key: string): (readonly [string, TableEntry])[] {
  const entry = entries.get(key);
  return entry ? [[key, entry]] : [];
}

function withEntries(entries: EntryTable, more: EntryTable): EntryTable {
  if (more.keys().every((key) => entries.has(key))) return entries;
  const all = new Map(entries);
  for (const [key, entry] of more) all.set(key, entry);
  return all;
}
