/** Finds the hosts that still run an earlier release, and what they mean for the end of an upgrade. Pure. */
import { FabricError } from "../../base/errors/index.ts";
import type { Problem } from "../../base/problems/index.ts";
import { describeRelease, levelOf, releaseAt } from "../../control/index.ts";
import type { Peer, UpgradeState } from "../../daemon/server/index.ts";
import { levels } from "../../store/index.ts";
import { describeHosts } from "./declared.ts";

/** A server or a node, with the release that it ran last. */
export interface Host extends Peer {
  readonly role: "server" | "node";
  readonly isRunning: boolean;
}

const own = releaseAt(levels.own);
const previous = releaseAt(levels.previous);

export function oldHosts(hosts: readonly Host[]): Host[] {
  return hosts.filter(({ version }) => levelOf(version) < levels.own);
}

/**
 * Returns the reason why the finish must wait. A stopped server counts, because it may be a voter of etcd. A node that is
 * down does not: it may be gone for good, and is told to upgrade if it returns.
 */
export function obstacleOf(old: readonly Host[]): FabricError | undefined {
  const blocking = old.filter(({ role, isRunning }) => role === "server" || isRunning);
  if (blocking.length === 0) return undefined;
  const retired = blocking.some(({ isRunning }) => !isRunning)
    ? ", or remove a retired server with `heddle forget NAME`"
    : "";
  return refusal(
    `these hosts are not upgraded: ${describeHosts(byRole(blocking))}`,
    `install ${own} there${retired}`,
  );
}

export function refusal(why: string, fix: string): FabricError {
  return new FabricError("DAEMON_UPGRADE_REFUSED", `finish the upgrade: ${why}`, { fix });
}

/** `refused` are the hosts that run a release below the fabric's level. */
export function upgradeProblems(
  state: UpgradeState,
  old: readonly Host[],
  refused: readonly Host[],
): Problem[] {
  const problems: Problem[] = [];
  const code = "upgrade-unfinished";
  if (state === "migrating") problems.push({ code, facts: { kind: "migrating", own } });
  if (state === "unfinished" && old.length === 0)
    problems.push({ code, facts: { kind: "due", own, previous } });
  if (refused.length > 0) problems.push({ code: "release-too-old", facts: { own, hosts: byRole(refused) } });
  return problems;
}

function byRole(hosts: readonly Host[]) {
  return Map.groupBy(
    hosts.map((host) => ({ ...host, release: describeRelease(host.version) })),
    ({ role }) => role,
  );
}
