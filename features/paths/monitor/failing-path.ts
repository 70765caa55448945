/** Describes a failing path with its fix. Pure. */
import type { Family } from "../../../base/addr/index.ts";
import { type Problem, wordsOf } from "../../../base/problems/index.ts";
import { mtuMin } from "../../../overlay/index.ts";
import type { MonitoredPath } from "./monitored-paths.ts";
import type { PathFault } from "./path-check.ts";
import type { PathObservation } from "./path-monitor.ts";

export interface FailingPath extends PathFault {
  readonly node: string;
  readonly backend: MonitoredPath["backend"];
  readonly family: Family;
  /** Absent for a WireGuard path that no container uses. */
  readonly network?: string;
  readonly summary: string;
  readonly fix: string;
  /** This node has found the likely cause on its own host. */
  readonly isCauseLocal?: true;
}

type Failing = PathObservation & { state: "failing" };

/** @param mayBeDown no server can tell whether the other node is down */
export function pathProblem({ path, fault, hasRoute, pinned }: Failing, mayBeDown = false): Problem {
  const isSilent = fault.cause === "silent";
  const facts = {
    kind: "own",
    path,
    ...fault,
    hasRoute,
    pinned,
    mtuMin,
    mayBeDown: mayBeDown && isSilent,
  } as const;
  return { code: isSilent ? "path-silent" : "path-mtu", subject: path.remote.name, facts };
}

/** Returns the path as the node reports it. */
export function failingPath(failing: Failing): FailingPath {
  const { remote, backend, family, ends } = failing.path;
  return {
    node: remote.name,
    backend,
    family,
    ...(ends && { network: ends.network }),
    ...failing.fault,
    ...wordsOf(pathProblem(failing)),
    ...(failing.pinned && { isCauseLocal: true }),
  };
}
