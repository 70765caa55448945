/**
 * The desired kernel entries of a node:
 * - the entries of its endpoints
 * - the rules that keep traffic of each pool inside the fabric, on hosts that need them (overlay/pool-guard.ts)
 * - the rules that keep tenants apart without nftables (flush-guard.ts)
 * - the gateway address on loopback for the DNS listener
 * - a route to the service addresses (overlay/plan/service-routes.ts)
 * - the path to each remote block (remote-entries.ts)
 * - the blocks that are announced to BGP peers (announced-entries.ts)
 *
 * Pure and independent of order. Where two owners request the same entry, the first keeps it and the other is
 * reported as a problem, so that two reconciliations never fight. Endpoints come before remotes.
 */

import { withFix } from "../../base/errors/index.ts";
import { mainTable } from "../../kernel/index.ts";
import type { NodeDesired } from "../desired.ts";
import { hostEntries } from "../endpoint/entries.ts";
import type { AttachedEndpoint } from "../endpoint/spec.ts";
import { isHostEnd } from "../entry/ownership.ts";
import {
  type EntryTable,
  entryKey,
  entryText,
  familyOfEntry,
  metricOf,
  type TableEntry,
} from "../entry/table-entry.ts";
import { gatewayEntry } from "../host/host-state.ts";
import { kernelHasIpv6 } from "../observed/kernel-entries.ts";
import type { TablesObserved } from "../observed/observed.ts";
import { type PoolGuard, poolGuards } from "../pool-guard.ts";
import type { KernelFailure } from "../problem.ts";
import { underlayLinks } from "../underlay.ts";
import { announcedEntries } from "./announced-entries.ts";
import { flushGuardEntries } from "./flush-guard.ts";
import { loopbackRoutes } from "./loopback-routes.ts";
import { poolEntries } from "./pool-entries.ts";
import { designRemotes, type RemoteEntries } from "./remote-entries.ts";
import { serviceRoutes } from "./service-routes.ts";

export interface Design extends RemoteEntries {
  readonly entries: EntryTable;
  /** Endpoints whose host end exists. */
  readonly endpoints: readonly AttachedEndpoint[];
  readonly poolGuards: readonly PoolGuard[];
  readonly problems: readonly KernelFailure[];
}

/** An entry with its key, and the owner that a conflict names. */
type Claim = readonly [what: string, entry: TableEntry, key: string];

/** The part of a design that grows with the other nodes. */
export interface PathDesign {
  readonly remotes: RemoteEntries;
  readonly claims: readonly Claim[];
  readonly problems: readonly KernelFailure[];
}

export function designPaths(desired: NodeDesired, observed: TablesObserved): PathDesign {
  const claims: Claim[] = [];
  const problems: KernelFailure[] = [];
  const put = (what: string, entry: TableEntry) => claims.push([what, entry, entryKey(entry)]);
  return { remotes: designRemotes(desired, observed, put, problems), claims, problems };
}

const endpointClaims = new WeakMap<AttachedEndpoint, readonly Claim[]>();

function claimsOf(endpoint: AttachedEndpoint): readonly Claim[] {
  return hostEntries(endpoint).map((entry) => [`endpoint ${endpoint.hostIfname}`, entry, entryKey(entry)]);
}

export function designNode(
  desired: NodeDesired,
  observed: TablesObserved,
  { remotes, ...paths }: PathDesign = designPaths(desired, observed),
): Design {
  const entries = new Map<string, TableEntry>();
  const problems: KernelFailure[] = [];
  const hasIpv6 = kernelHasIpv6(observed.links);
  const put = (what: string, entry: TableEntry, key = entryKey(entry)) => {
    if (!hasIpv6 && familyOfEntry(entry) === 6) return;
    const other = entries.get(key);
    if (isOvertaken(entry, observed)) problems.push(conflict(what, entry));
    else if (other === undefined) entries.set(key, entry);
    else if (entryText(other) !== entryText(entry)) problems.push(conflict(what, entry, other));
  };

  if (desired.self.underlay.length > 0 && underlayLinks(desired.self, observed).length === 0) {
    problems.push(underlayMissing(desired));
  }
  const present = new Set(observed.links.filter(isHostEnd).map((link) => link.name));
  const endpoints = desired.endpoints.filter((endpoint) => present.has(endpoint.hostIfname));
  for (const endpoint of desired.endpoints) {
    if (!present.has(endpoint.hostIfname)) problems.push(endpointLost(endpoint));
    else for (const claim of endpointClaims.getOrInsertComputed(endpoint, claimsOf)) put(...claim);
  }
  for (const entry of loopbackRoutes(desired.published ?? [], endpoints)) put("published ports", entry);
  put("gateway", gatewayEntry);
  const balanced = [...(desired.serviceRanges ?? []), ...(desired.publicRoutes ?? [])];
  for (const entry of serviceRoutes(balanced, desired.self, observed.addresses))
    put("service addresses", entry);
  const guards = poolGuards(desired, observed);
  const ruled = guards.flatMap(({ kind, pools }) => (kind === "rules" ? pools : []));
  for (const entry of ruled.flatMap((pool) => poolEntries(pool, desired.self.blocks))) put("pools", entry);
  for (const entry of flushGuardEntries({ ...desired, endpoints })) put("tenants", entry);
  for (const claim of paths.claims) put(...claim);
  for (const problem of paths.problems) problems.push(problem);
  for (const entry of announcedEntries(desired, observed, remotes.devices)) put("BGP", entry);
  return { entries, endpoints, ...remotes, poolGuards: guards, problems };
}

/** True when another program's route to the same destination takes the place of Heddle's or precedence over it. */
export function isOvertaken(entry: TableEntry, { foreign }: Pick<TablesObserved, "foreign">): boolean {
  if (entry.kind !== "route" || entry.route.table !== mainTable) return false;
  const metric = foreign.get(entry.route.to);
  return metric !== undefined && metric <= metricOf(entry.route);
}

/** Without `other`, the conflicting entry is not Heddle's. */
function conflict(what: string, entry: TableEntry, other?: TableEntry): KernelFailure {
  const rival = other ? `"${entryText(other)}" of this fabric` : "a route of another program";
  return {
    what,
    code: "OVERLAY_ROW_CONFLICT",
    ...withFix(
      `program "${entryText(entry)}" for ${what}: it conflicts with ${rival}`,
      "remove one of the two",
    ),
  };
}

function underlayMissing({ self }: NodeDesired): KernelFailure {
  return {
    what: `node ${self.name}`,
    code: "OVERLAY_UNDERLAY_MISSING",
    ...withFix(
      `find the underlay of node ${self.name}: no link has ${self.underlay.join(" or ")}`,
      "correct the node's underlay addresses",
    ),
  };
}

function endpointLost(endpoint: AttachedEndpoint): KernelFailure {
  const { hostIfname, containerId, ifname } = endpoint;
  return {
    what: `endpoint ${hostIfname}`,
    code: "OVERLAY_ENDPOINT_LOST",
    ...withFix(
      `program ${ifname} of container ${containerId}: link ${hostIfname} is gone`,
      "detach the endpoint or restart the container",
    ),
  };
}
