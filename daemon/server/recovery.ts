/**
 * Recovery of the address plan on the servers. When a recovery starts, connected nodes are disconnected, so that they
 * reconnect and report their inventory. When it finishes, all nodes are in the catalog and alive before any of them joins,
 * so that no node drops the routes and services of one that joins a little later.
 */
import { type ComponentStatus, type RecoveryBackend, statusRow } from "../../api/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { type Problem, wordsOf } from "../../base/problems/index.ts";
import { shellWord } from "../../base/text/index.ts";
import type { ControlServer } from "../../control/index.ts";
import {
  ipamKeys,
  olderStoreProblem,
  type Recovery,
  type ReportedInventory,
  type RunningRecovery,
  runningRecovery,
} from "../../ipam/index.ts";
import { type NodeRecord, type RegistryWrites, refusedWireguardKey } from "../../registry/index.ts";
import { follow, type Store } from "../../store/index.ts";

const retryMs = 1000;
/**
 * Time in which a running agent reports, or joins after the recovery: twice its longest delay between two attempts, because
 * a lost server that has returned can take the turn of this one, and the timeouts of one attempt.
 */
const reportWithinMs = 30_000;

export interface RecoveryWatch {
  /** Returns undefined while no recovery is in progress. */
  component(): ComponentStatus | undefined;
  close(): void;
}

export async function watchRecovery(
  store: Store,
  clock: Clock,
  control: Pick<ControlServer, "endSessions">,
): Promise<RecoveryWatch> {
  let gathering: RunningRecovery | undefined;
  const close = await followRecovery(store, clock, (current) => {
    gathering = current;
    if (gathering) control.endSessions(recovering(gathering));
  });
  return {
    component: () => gathering && statusRow("recovery", [olderStoreProblem(gathering) ?? running]),
    close,
  };
}

/** Calls the listener with the recovery in progress, now and whenever that may have changed. Returns a function that stops. */
export async function followRecovery(
  store: Store,
  clock: Clock,
  listener: (recovery: RunningRecovery | undefined) => void,
): Promise<() => void> {
  const ending = new AbortController();
  const refresh = async () => listener(await runningRecovery(store));
  const prefix = ipamKeys.recovery;
  const load = async () => {
    const { revision } = await store.range(prefix);
    await refresh();
    return revision;
  };
  detach(
    "follow the recovery",
    follow(store, { prefix, clock, signal: ending.signal, load, apply: refresh, retryMs }, await load()),
  );
  return () => ending.abort();
}

const running: Problem = { code: "recovery-running", facts: { kind: "own" } };

export function recoveryBackend(
  open: () => Promise<Recovery>,
  writer: Pick<RegistryWrites, "upsertNode" | "setLive">,
  store: Pick<Store, "grantLease" | "range" | "txn">,
  clock: Clock,
): RecoveryBackend {
  // A recovery may have begun long before a server could accept reports.
  const startedAtMs = clock.wallMs();
  const waitAfter = (sinceMs: number) => {
    const leftMs = Math.max(sinceMs, startedAtMs) + reportWithinMs - clock.wallMs();
    return leftMs > 0 && { waitMs: Math.ceil(Math.min(leftMs, reportWithinMs)) };
  };
  const enroll = async (nodes: readonly ReportedInventory[], witnesses: readonly ReportedInventory[]) => {
    const { recoverPublicAddresses } = await import("./recovered-public-addresses.ts");
    await recoverPublicAddresses(store, witnesses, clock.wallMs());
    for (const { record } of nodes) await restoreNode(writer, record as NodeRecord);
    // A lease per node, because a shared one could run out while thousands of nodes are written.
    for (const { node } of nodes) await writer.setLive(node, (await store.grantLease(reportWithinMs)).id);
  };
  const shown = (status: Awaited<ReturnType<Recovery["status"]>>) => ({
    phase: status.phase,
    nodes: status.reported.map(({ node, atMs, hasLeft, used, blocks, statics }) => ({
      node,
      atMs,
      hasLeft,
      ...(hasLeft && used && { leaseContinues: true as const }),
      blocks: blocks.map(({ cidr }) => cidr),
      statics: statics.map(({ ip }) => ip),
    })),
    missing: status.rebuilt?.missing ?? [],
    conflicts: status.rebuilt?.conflicts ?? [],
    networks: (status.rebuilt?.plan.networks ?? []).map(({ name }) => name),
  });
  return {
    async status() {
      const status = await (await open()).status();
      return { ...shown(status), ...(status.sinceMs !== undefined && waitAfter(status.sinceMs)) };
    },
    finish: async (gone) => shown(await (await open()).finish(gone, enroll)),
    cancel: async (gone) => (await open()).cancel(gone),
  };
}

/** A WireGuard key that two nodes report must not stop the recovery. The second node is refused when it joins. */
async function restoreNode(writer: Pick<RegistryWrites, "upsertNode">, node: NodeRecord): Promise<void> {
  try {
    await writer.upsertNode(node);
  } catch (error) {
    if (isFabricError(error, "REGISTRY_STALE_EPOCH"))
      throw new FabricError(
        "IPAM_RECOVERY_CONFLICT",
        `finish the recovery: node "${node.name}" has reported a lease that a later one has replaced; stop its containers, and confirm that with --gone ${shellWord(node.name)}`,
        { cause: error },
      );
    if (!node.fabric || refusedWireguardKey(error) === undefined) throw error;
    const { wireguard: _taken, ...fabric } = node.fabric;
    await writer.upsertNode({ ...node, fabric });
  }
}

function recovering(recovery: RunningRecovery): FabricError {
  const problem = olderStoreProblem(recovery);
  const older = problem && wordsOf(problem);
  if (older) return new FabricError("IPAM_RECOVERING", `keep session: ${older.summary}`, { fix: older.fix });
  return new FabricError(
    "IPAM_RECOVERING",
    "keep session: a recovery of the address plan is in progress; nodes report their addresses automatically",
  );
}
