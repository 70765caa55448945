/**
 * Examines the health checks for one caller. Maintenance is listed and is no problem, and neither are the checks
 * that it covers. The checks of a node that is down are outdated, and that node is the problem.
 */
import { type FabricProblem, type FabricStatus, seesCheck } from "../../api/index.ts";
import { count } from "../../base/text/index.ts";
import { fabricProblem, fabricStatusLimits, shortened } from "../../daemon/process/index.ts";
import {
  type CheckEntry,
  isMaintenanceCheck,
  type RegistryReads,
  type Rights,
  syncCheckId,
} from "../../registry/index.ts";
import type { Findings } from "./findings.ts";
import { hiddenProblem } from "./findings.ts";

export interface CheckFacts {
  readonly total: number;
  /** The checks that are not passing, critical ones first. */
  readonly notPassing: readonly CheckEntry[];
  /** Names in lower case. */
  readonly downNodes: ReadonlySet<string>;
}

type FailingCheck = FabricStatus["checks"]["failing"][number];

export function readCheckFacts(registry: RegistryReads): CheckFacts {
  const nodes = registry.nodes().filter(({ fabric }) => fabric);
  return {
    // Each node of the fabric has a derived check for its liveness.
    total: registry.status().checks + nodes.length,
    notPassing: [...registry.checksInState("critical"), ...registry.checksInState("warning")],
    downNodes: new Set(nodes.flatMap(({ name }) => (registry.isLive(name) ? [] : name.toLowerCase()))),
  };
}

export function failingChecks({ notPassing, downNodes }: CheckFacts): CheckEntry[] {
  const scope = (node: string, serviceId: string) => `${node.toLowerCase()} ${serviceId}`;
  const covered = new Set(
    notPassing.filter(isMaintenanceCheck).map(({ node, serviceId }) => scope(node, serviceId)),
  );
  return notPassing.filter(
    ({ node, serviceId }) =>
      !downNodes.has(node.toLowerCase()) &&
      !covered.has(scope(node, "")) &&
      !covered.has(scope(node, serviceId)),
  );
}

export function examineChecks(facts: CheckFacts, rights: Rights): Findings<"checks" | "maintenance"> {
  const { total, notPassing } = facts;
  const { listedMax } = fabricStatusLimits;
  const failing = failingChecks(facts);
  const seen = failing.filter((check) => seesCheck(rights, check)).map(failingCheck);
  const hidden = failing.length - seen.length;
  const reason = "the token lacks service:read or node:read for them";
  return {
    checks: { total, failingCount: failing.length, hidden, failing: seen.slice(0, listedMax) },
    maintenance: notPassing
      .filter((check) => isMaintenanceCheck(check) && seesCheck(rights, check))
      .slice(0, listedMax)
      .map((check) => ({ ...placeOf(check), reason: shortened(check.notes || check.output) })),
    problems: [...(hidden > 0 ? [hiddenProblem({ kind: "checks", hidden })] : []), ...seen.map(problemOf)],
    unobserved: hidden > 0 ? [{ subject: count(hidden, "failing check"), reason }] : [],
  };
}

function placeOf({ node, serviceName, changedAtMs }: CheckEntry) {
  return {
    node,
    ...(serviceName !== "" && { service: serviceName }),
    ...(changedAtMs !== undefined && { sinceMs: changedAtMs }),
  };
}

function failingCheck(check: CheckEntry): FailingCheck {
  const { id, name, status, output } = check;
  return {
    ...placeOf(check),
    id,
    name,
    status: status === "warning" ? status : "critical",
    output: shortened(output.trim()),
  };
}

function problemOf({ node, id, service, status, output, sinceMs }: FailingCheck): FabricProblem {
  return fabricProblem({
    code: "check-failing",
    facts: { kind: "one", node, id, service, status, isSync: id === syncCheckId },
    kind: "check",
    subject: service ?? id,
    node,
    ...(sinceMs !== undefined && { sinceMs }),
    ...(output !== "" && { output }),
  });
}
