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
  const lost = capabilities.filter(
    (each) => releaseLacks(target, each) && reports.some(({ inUse }) => inUse?.includes(each)),
  );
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

/**
 * Returns the refusal while paths of this node use a WireGuard device that the target would delete. They return to VXLAN some
 * seconds after `heddle encryption off`, so the caller asks again before it gives up.
 */
export function pathRefusal(
  target: RollbackTarget,
  statuses: readonly ProcessStatus[],
): FabricError | undefined {
  if (!releaseLacks(target, "encryption")) return undefined;
  const [{ needsWireguard: nodes = [], vxlanPort } = {}] = detailsOf<PathDetails>(statuses, "encryption");
  if (nodes.length === 0) return undefined;
  return new FabricError(
    "CONTROL_CAPABILITY_MISSING",
    `roll back to ${target}: that release would use VXLAN, but only WireGuard connects this node with ${someOf(nodes)}`,
    {
      fix: `open UDP port ${vxlanPort} between these nodes and start their agents, or run \`heddle node forget\` for those that are gone; or add --force`,
      details: { capabilities: ["encryption"], nodes },
    },
  );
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
