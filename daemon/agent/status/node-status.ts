/** Builds the node's share of the fabric's status from its status rows. Pure. */
import type { ComponentStatus } from "../../../api/index.ts";
import type { BgpSession } from "../../../bgp/index.ts";
import { reportLimits } from "../../process/limits.ts";
import { type FailingRow, shortened } from "../../process/status/row-watch.ts";
import type { NodeStatus } from "../../process/status/shares.ts";

/** An entry of `sessions` in the details of the row `bgp`. */
export type ShownSession = BgpSession & { readonly fix?: string };

type Details = ComponentStatus["details"];
type Paths = NonNullable<NodeStatus["paths"]>;

/** @param failing the rows that have not been `ok` for a while */
export function nodeStatus(
  rows: readonly ComponentStatus[],
  failing: readonly FailingRow[],
  certificateUntilMs: number | undefined,
): NodeStatus {
  const detailsOf = (name: string) => rows.find((row) => row.name === name)?.details;
  const isFailing = (name: string) => failing.some((row) => row.name === name);
  const paths = pathsOf(detailsOf("paths"));
  const bgp = bgpOf(detailsOf("bgp"), isFailing("bgp"));
  const shortages = detailsOf("ipam")?.["shortages"] as NodeStatus["shortages"];
  return {
    rows: [...failing],
    ...(paths && { paths }),
    ...(bgp && { bgp }),
    ...(shortages && { shortages: first(shortages).map(({ network, pools }) => ({ network, pools })) }),
    ...(certificateUntilMs !== undefined && { certificateUntilMs }),
  };
}

/** The prober has its own delay against false alarms, so its findings count at once. */
function pathsOf(details: Details): Paths | undefined {
  const {
    probed,
    unprobed = 0,
    toDownNodes,
    failing = [],
    failingCount = failing.length,
    suspended,
    isHostAtFault,
  } = (details ?? {}) as Partial<Paths>;
  if (probed === undefined) return undefined;
  return {
    probed,
    unprobed,
    ...(toDownNodes && { toDownNodes }),
    failingCount,
    ...(isHostAtFault && { isHostAtFault }),
    failing: reported(failing),
    ...(suspended && { suspended: reported(suspended) }),
  };
}

function reported(paths: Paths["failing"]): Paths["failing"] {
  return first(paths).map((path) => ({
    ...path,
    summary: shortened(path.summary),
    fix: shortened(path.fix),
  }));
}

function bgpOf(details: Details, isFailing: boolean): NodeStatus["bgp"] {
  const sessions = details?.["sessions"] as readonly ShownSession[] | undefined;
  if (!sessions) return undefined;
  const down = sessions.filter(({ isEstablished }) => !isEstablished);
  return {
    sessions: sessions.length,
    established: sessions.length - down.length,
    // Without BIRD no session works, and the row names that cause.
    failing: first(isFailing && !details?.["problem"] ? down : []).map(
      ({ peer, address, state, lastError, fix }) => ({
        peer,
        address,
        state: shortened(lastError ?? state),
        ...(fix !== undefined && { fix: shortened(fix) }),
      }),
    ),
  };
}

function first<T>(all: readonly T[]): T[] {
  return all.slice(0, reportLimits.reportItemsMax);
}
