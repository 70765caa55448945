/**
 * The server's side of `heddle upgrade finish`. The command makes the backup between `plan` and `finish`, because only it can
 * know that the file has reached a disk.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { releaseAt } from "../../control/index.ts";
import type { FabricLevel, Migration } from "../../daemon/server/index.ts";
import { isGathering } from "../../ipam/index.ts";
import type { RegistryReads } from "../../registry/index.ts";
import { levels, type Store } from "../../store/index.ts";
import { type Host, obstacleOf, oldHosts, refusal } from "./old-hosts.ts";
import type { Upgrade, UpgradeBackend } from "./routes.ts";

export interface FinishOptions {
  readonly level: FabricLevel;
  readonly store: Store;
  readonly registry: Pick<RegistryReads, "barrier">;
  readonly hosts: () => readonly Host[];
  readonly migrations: readonly Migration[];
  readonly dataDir: string;
}

export function upgradeBackend(options: FinishOptions): UpgradeBackend {
  const { level, store, registry, hosts, migrations, dataDir } = options;

  async function examine() {
    const [state] = await Promise.all([level.latestState(), registry.barrier()]);
    const old = oldHosts(hosts());
    if (state !== "unfinished") return { state, old };
    // The releases of the nodes are unknown until they have joined again.
    const obstacle = (await isGathering(store))
      ? refusal("a recovery is running", "complete it first; see `heddle recover status`")
      : obstacleOf(old);
    if (obstacle) return { state, old, obstacle };
    const fault = (await Promise.all(migrations.flatMap((each) => each.obstacle?.() ?? []))).find(Boolean);
    return { state, old, obstacle: fault && refusal(fault.summary, fault.fix) };
  }

  async function plan(): Promise<Upgrade> {
    const { state, old, obstacle } = await examine();
    const changes = state === "finished" ? [] : await Promise.all(migrations.map((each) => each.plan()));
    return {
      state,
      release: releaseAt(levels.own),
      previous: releaseAt(levels.previous),
      oldHosts: old,
      ...(obstacle && { obstacle: obstacle.message }),
      changes: changes.flat(),
      ...(isLasting(dataDir) && { backupDirectory: dataDir }),
    };
  }

  return {
    plan,
    async finish() {
      const { state, obstacle } = await examine();
      if (obstacle) throw obstacle;
      if (state !== "finished") await level.raise(migrations);
      return plan();
    },
  };
}

/** A pod keeps its data directory only if the store is there, and a rollback replaces the pod. */
function isLasting(dataDir: string): boolean {
  return process.env["KUBERNETES_SERVICE_HOST"] === undefined || existsSync(join(dataDir, "store.sqlite"));
}
