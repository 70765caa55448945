/**
 * The machine around Heddle: the address ranges that it uses, its firewalls, and the checks of `heddle doctor`, which
 * are loaded when they run.
 */
import type { Examination, ExamineOptions } from "./doctor/examine.ts";
import type { HostView } from "./doctor/host-view.ts";
import type { UnknownRules } from "./firewalls/known/naming.ts";
import type { UnknownRulesOptions } from "./firewalls/known/unknown-rules.ts";

export { obstacleOf } from "./doctor/check.ts";
export { openFilesLimit } from "./doctor/checks/open-files.ts";
export type { Examination } from "./doctor/examine.ts";
export { type HostView, systemHost } from "./doctor/host-view.ts";
export { type CheckReport, inspect } from "./doctor/inspect.ts";
export { containerDns, type HostUses, type ListenAddress, type ProbeFindings } from "./doctor/uses.ts";
export { dropOf, type Packet, type PacketFilter } from "./firewalls/filter/packet-filter.ts";
export { readFilters } from "./firewalls/filter/read-filters.ts";
export type { UnknownRules } from "./firewalls/known/naming.ts";
export { hostNetworks } from "./ranges/host-networks.ts";
export { poolWarnings } from "./ranges/pool-warnings.ts";
export { peersOf } from "./ranges/proc-net.ts";
export {
  isInside,
  isOfFabric,
  type NamedPools,
  type SharedRange,
  serviceRangesName,
  sharedRanges,
  yieldTo,
} from "./ranges/shared-ranges.ts";
export { uniqueLocalBlock } from "./ranges/unique-local.ts";
export { addressesInUse, hostNameServers, usedRanges } from "./ranges/used-ranges.ts";

/** @throws FILES_DIRECTORY_FAILED, FILES_WRITE_FAILED with `fix` */
export async function examineHost(options: ExamineOptions): Promise<Examination> {
  return (await import("./doctor/examine.ts")).examineHost(options);
}

/** Returns the rules of the host's firewalls that the fast path is not known to reproduce. Needs root. */
export async function readUnknownRules(host: HostView, options: UnknownRulesOptions): Promise<UnknownRules> {
  return (await import("./firewalls/known/unknown-rules.ts")).readUnknownRules(host, options);
}

/** Takes back the fixes of `heddle doctor --fix`. Returns the commands; with `isDryRun` it does not run them. */
export async function undoHostFixes(dataDir: string, isDryRun: boolean): Promise<readonly string[]> {
  const { plannedUndo, undoFixes } = await import("./doctor/fixes.ts");
  return isDryRun ? plannedUndo(dataDir) : undoFixes(dataDir);
}
