/** The refusals and warnings of `heddle down --rollback`. They precede every change, and control/release/ways-back.ts lists their features. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { FabricError } from "../base/errors/index.ts";
import { formatDuration, someOf } from "../base/text/index.ts";
import { keysUnknownTo, type RollbackTarget, releaseLacks } from "../control/index.ts";
import {
  apiSockets,
  assertMayRollBack,
  loadMemberPurge,
  memberDirectory,
  type RunningProcess,
  remainsFor,
  rollbackWarnings,
} from "../daemon/index.ts";
import { readMarker } from "../store/index.ts";
import { configFileOf } from "./config/configured.ts";
import { connect } from "./connection.ts";
import { storedSetNames } from "./declaration/stored-sets.ts";
import type { ProcessFlags } from "./options.ts";

interface RollbackFlags extends ProcessFlags {
  readonly config?: string;
  readonly force?: boolean;
}

/** Covers the proof of a path on both of its nodes, also while their answers are late, and one pass of a Swarm's worker. */
const remainsWaitMs = 20_000;
const pollMs = 250;

/** @throws CONTROL_CAPABILITY_MISSING, ETCD_CHANGE_REFUSED, CLI_USAGE */
export async function checkRollback(
  flags: RollbackFlags,
  target: RollbackTarget,
  running: readonly RunningProcess[],
): Promise<void> {
  if (!flags.force) {
    await assertStoreOpens(flags.dataDir, target);
    await assertNothingIsLost(flags, target, running);
  }
  const sets = releaseLacks(target, "sets") && running.length > 0 ? await storedSetNames(flags) : [];
  if (sets.length > 0)
    note(
      `servers of ${target} do not restore sets (${someOf(sets)}), and refuse snapshots with sets; see \`heddle set rm --keep\``,
    );
  // A file that cannot be read must not prevent a rollback.
  const file = await configFileOf(flags).catch(() => undefined);
  const keys = file?.keys.filter((key) => keysUnknownTo(target).includes(key)) ?? [];
  if (file && keys.length > 0)
    note(
      `release ${target} does not start with ${keys.join(", ")} in ${file.path}; remove that from the file first`,
    );
}

async function assertStoreOpens(dataDir: string, target: RollbackTarget): Promise<void> {
  if (releaseLacks(target, "own-etcd") && readMarker(join(dataDir, "store.sqlite")))
    throw new FabricError(
      "CLI_USAGE",
      `roll back to ${target}: that release cannot open a store that has moved to etcd; keep this release on the servers, or save a complete backup, add --force, and restore the backup`,
    );
  if (releaseLacks(target, "public-etcd") && existsSync(memberDirectory(dataDir)))
    (await loadMemberPurge()).assertPrivateMember(dataDir, target);
}

/** Asks each process, because only a server knows its tokens and relays, and only an agent its paths. */
async function assertNothingIsLost(
  flags: RollbackFlags,
  target: RollbackTarget,
  running: readonly RunningProcess[],
): Promise<void> {
  const clients = running.map(({ role }) => {
    const socket = join(flags.runDir, role === "server" ? apiSockets.server : apiSockets.agent);
    return connect({ ...flags, http: `unix:${socket}` });
  });
  for (let waitedMs = 0; ; waitedMs += pollMs) {
    const statuses = await Promise.all(clients.map((client) => client.status()));
    if (waitedMs === 0) for (const warning of rollbackWarnings(target, statuses)) note(warning);
    try {
      assertMayRollBack(target, statuses);
    } catch (error) {
      const sets = running.length > 0 ? await storedSetNames(flags) : [];
      if (sets.length > 0)
        note(`the servers undo manual changes to sets (${someOf(sets)}); change their declarations instead`);
      throw error;
    }
    const remains = remainsFor(target, statuses);
    if (!remains) return;
    if (waitedMs >= remainsWaitMs) throw remains.refusal;
    if (waitedMs === 0) note(`waiting up to ${formatDuration(remainsWaitMs)} for ${remains.awaited}`);
    await sleep(pollMs);
  }
}

function note(text: string): void {
  process.stderr.write(`heddle: ${text}\n`);
}
