/**
 * Decides whether a machine may return to an earlier release, from the status of its running processes. Pure.
 * control/release/ways-back.ts lists the features, and features/rollback.ts takes the steps.
 */
import type { ProcessStatus } from "../../../api/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { someOf } from "../../../base/text/index.ts";
import {
  type Capability,
  capabilities,
  featureOf,
  type RollbackTarget,
  releaseLacks,
  waysBack,
} from "../../../control/index.ts";
import { type ReleaseDetails, releasesName } from "../../process/release-component.ts";

/** A step must not remove what a later one names, so these come last, in this order. */
const removals = [" rm ", "`heddle network rm ", "`heddle tenant rm "];

/** @throws CONTROL_CAPABILITY_MISSING if the target lacks a feature in use, or if that is unknown */
export function assertMayRollBack(target: RollbackTarget, statuses: readonly ProcessStatus[]): void {
  const reports = detailsOf<ReleaseDetails>(statuses, releasesName);
  if (reports.length === 0 || reports.length < statuses.length || !reports.every(({ inUse }) => inUse)) {
    throw new FabricError(
      "CONTROL_CAPABILITY_MISSING",
      `roll back to ${target}: no running process of this release reports the features in use; start it, or add --force`,
    );
  }
  const lost = lostCapabilities(target, statuses).filter((each) => waysBack[each].undo !== "needless");
  const obstacles = [
    ...(releaseLacks(target, "followed-address") ? addressObstacle(statuses) : []),
    ...(lost.length > 0 ? [featureObstacle(lost, reports)] : []),
  ];
  if (obstacles.length === 0) return;
  throw new FabricError(
    "CONTROL_CAPABILITY_MISSING",
    `roll back to ${target}: that release ${obstacles.map(({ cause }) => cause).join(", and ")}`,
    {
      fix: `first ${obstacles.map(({ fix }) => fix).join("; then ")}; or add --force`,
      details: { capabilities: lost, steps: obstacles.flatMap(({ steps = [] }) => steps) },
    },
  );
}

/** Returns the effects of the features in use that do not refuse the rollback. */
export function rollbackWarnings(target: RollbackTarget, statuses: readonly ProcessStatus[]): string[] {
  return lostCapabilities(target, statuses)
    .flatMap((each) => waysBack[each].warning ?? [])
    .map((warning) => `release ${target} ${warning}`);
}

function lostCapabilities(target: RollbackTarget, statuses: readonly ProcessStatus[]): Capability[] {
  const reports = detailsOf<ReleaseDetails>(statuses, releasesName);
  return capabilities.filter(
    (each) => releaseLacks(target, each) && reports.some(({ inUse }) => inUse?.includes(each)),
  );
}

interface Obstacle {
  readonly cause: string;
  readonly fix: string;
  readonly steps?: readonly string[];
}

function featureObstacle(lost: readonly Capability[], reports: readonly Partial<ReleaseDetails>[]): Obstacle {
  const titleOf = (capability: Capability) => {
    const users = reports.find(({ policies }) => policies?.[capability])?.policies?.[capability];
    return `${featureOf(capability).title}${users ? ` (${users})` : ""}`;
  };
  const rank = (step: string) => removals.findLastIndex((words) => step.includes(words));
  const all = reports.flatMap(({ undo }) => lost.flatMap((each) => undo?.[each] ?? []));
  const steps = [...new Set(all)].sort((a, b) => rank(a) - rank(b));
  return {
    cause: `lacks ${lost.map(titleOf).join(", ")}, which the fabric uses`,
    fix:
      steps.length > 0
        ? `run ${steps.join(", ")} (on a server's host, unless another place is named)`
        : "end that use",
    steps,
  };
}

function addressObstacle(statuses: readonly ProcessStatus[]): Obstacle[] {
  const rows = detailsOf<Record<"declared" | "current", string>>(statuses, "own address");
  const { declared, current } = rows.find((row) => row.declared !== row.current) ?? {};
  if (declared === current) return [];
  return [
    {
      cause: `would use the public address ${declared}, which this machine has left`,
      fix: `set \`public-address\` to ${current}, and restart Heddle`,
    },
  ];
}

/** The remains of a feature that is off. They usually go within seconds, so the caller asks again before it gives up. */
export interface Remains {
  /** Completes "waiting for". */
  readonly awaited: string;
  readonly refusal: FabricError;
}

export function remainsFor(target: RollbackTarget, statuses: readonly ProcessStatus[]): Remains | undefined {
  return encryptedPaths(target, statuses) ?? swarmParts(target, statuses);
}

/** An earlier agent neither removes the plugin and its networks, nor lets a container start in one of them on a manager. */
function swarmParts(target: RollbackTarget, statuses: readonly ProcessStatus[]): Remains | undefined {
  const rows = detailsOf<{ swarmPlugin: string }>(statuses, "docker networks");
  if (!releaseLacks(target, "swarm-networks") || !rows.some(({ swarmPlugin }) => swarmPlugin))
    return undefined;
  const refusal = new FabricError(
    "CONTROL_CAPABILITY_MISSING",
    `roll back to ${target}: that release lacks networks for Docker Swarm, and this host's Docker still has their plugin`,
    {
      fix: "remove these networks' containers on all nodes, and start Docker here and on the managers; or add --force",
      details: { capabilities: ["swarm-networks"] },
    },
  );
  return { awaited: "the agent to remove the plugin for Swarm", refusal };
}

/** The target would delete the WireGuard device. Paths return to VXLAN some seconds after `heddle encryption off`. */
function encryptedPaths(target: RollbackTarget, statuses: readonly ProcessStatus[]): Remains | undefined {
  if (!releaseLacks(target, "encryption")) return undefined;
  const [{ needsWireguard: nodes = [], vxlanPort } = {}] = detailsOf<PathDetails>(statuses, "encryption");
  if (nodes.length === 0) return undefined;
  const refusal = new FabricError(
    "CONTROL_CAPABILITY_MISSING",
    `roll back to ${target}: that release would use VXLAN, but only WireGuard connects this node with ${someOf(nodes)}`,
    {
      fix: `open UDP port ${vxlanPort} between these nodes and start their agents, or run \`heddle node forget\` for those that are gone; or add --force`,
      details: { capabilities: ["encryption"], nodes },
    },
  );
  return { awaited: "the paths to return to VXLAN", refusal };
}

interface PathDetails {
  readonly needsWireguard: readonly string[];
  readonly vxlanPort: number;
}

function detailsOf<Details>(statuses: readonly ProcessStatus[], row: string): Partial<Details>[] {
  return statuses.flatMap(({ components }) =>
    components.flatMap(({ name, details = {} }) => (name === row ? [details as Partial<Details>] : [])),
  );
}
