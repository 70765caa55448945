/**
 * Decides what `heddle init --restore` changes on a machine, or why it refuses it, and what the operator must do afterwards. Pure.
 *
 * Always holds: a comment in the settings names the backup, and is written before the store. The command accepts a store only
 * under the comment of its own backup, so it continues after a kill, and never takes a running fabric for its own work.
 */
import type { RecoveryReport } from "../../api/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { count, someOf } from "../../base/text/index.ts";
import type { AclMode } from "../../daemon/index.ts";
import { assertSuits, type Change, type Machine, planInit } from "./plan.ts";
import { refused, Settings } from "./settings.ts";

/** The facts of a complete backup that the set-up depends on. */
export interface Backup {
  readonly file: string;
  readonly at: string;
  readonly revision: number;
  readonly datacenter: string;
  readonly nodes: readonly string[];
  readonly acl: AclMode;
}

const commentStart = "# `heddle init --restore` took the store from ";
const defaultDatacenter = "dc1";
/** The operator must tell the running nodes from the lost ones. */
const namedMax = 20;

function commentOf({ at, revision }: Backup): string {
  return `${commentStart}the backup of ${JSON.stringify(at)}, revision ${revision}.`;
}

/** @throws CLI_SETUP_REFUSED unless the machine has no fabric, or has the one that this backup has brought */
export function assertRestorable(machine: Machine, backup: Backup): void {
  const { settings, hasStore, hasJournal, roles } = machine;
  const refuse = (why: string) => new FabricError("CLI_SETUP_REFUSED", `restore ${backup.file}: ${why}`);
  if ((hasStore || hasJournal) && !settings.text.includes(commentOf(backup)))
    throw refuse(
      "this machine already has a fabric; use an empty machine, or bring back deleted data with `heddle snapshot restore FILE --user-data`",
    );
  assertSuits("init", machine);
  if (!hasStore && roles.length > 0)
    throw refuse(`heddle ${roles[0]} runs without its store; stop it with \`heddle down\``);
}

/** Keeps `heddle init` from founding an empty fabric in the place of the restored one. @throws CLI_SETUP_REFUSED */
export function assertNoRestorePending({ settings, hasStore }: Machine): void {
  if (!hasStore && settings.text.includes(commentStart))
    throw refused("init", "a restore on this machine has not ended; run `heddle init --restore FILE` again");
}

/** Adds what a server needs to fit the backup. The operator's own values stay. */
export function withBackup(settings: Settings, backup: Backup): Settings {
  if (settings.text.includes(commentOf(backup))) return settings;
  const { datacenter, acl } = backup;
  const isNamed = settings.value("datacenter") !== undefined || datacenter === defaultDatacenter;
  const { path, text } = settings.with("init", {
    datacenter: isNamed ? undefined : datacenter,
    acl: acl !== "off" && settings.value("acl") === undefined ? acl : undefined,
  });
  const others = text.split("\n").filter((line) => !line.startsWith(commentStart));
  return new Settings(path, `${others.join("\n").trimEnd()}\n${commentOf(backup)}\n`);
}

/** The changes of `heddle init`, with the store before the first start. The ACL tokens stay as the backup has them. */
export function planRestore(
  machine: Machine,
  desired: Settings,
  { file }: Backup,
  hasJoinToken: boolean,
): readonly Change[] {
  const changes = planInit({ ...machine, hasStore: true }, desired, { hasJoinToken });
  if (machine.hasStore) return changes;
  const store: Change = {
    kind: "store",
    target: `${machine.dataDir}/store.sqlite`,
    summary: `restore ${file}, and begin the recovery of addresses`,
  };
  return changes.toSpliced(changes.findIndex(({ kind }) => kind === "settings") + 1, 0, store);
}

export function notesOf({ at, nodes, acl }: Backup, node: string): readonly string[] {
  return [
    `The backup is of ${at}, and knows ${count(nodes.length, "node")}${nodes.length > 0 ? `: ${someOf(nodes, namedMax)}` : ""}.`,
    "All earlier servers of this fabric must stay off, or two servers would give out the same addresses.",
    ...(nodes.includes(node)
      ? [`This machine replaces node ${node}. If that node still runs, choose another name with \`--node\`.`]
      : []),
    ...(acl === "off"
      ? ["The fabric of the backup had no ACLs, so this command does not turn them on."]
      : []),
  ];
}

/** Returns the steps that end the recovery. `server` is HOST:PORT, and `word` the argument of `heddle join`. */
export function remainingSteps(
  { phase, nodes, missing }: RecoveryReport,
  { server, word }: { readonly server: string; readonly word: string },
): readonly string[] {
  if (phase !== "gathering") return [];
  const waiting = missing.length > 0 ? ` No report has come yet from ${someOf(missing, namedMax)}.` : "";
  const isEmpty = nodes.length + missing.length === 0;
  return [
    `Nodes that know the address ${server} report their addresses by themselves. On every other node, run as root:\n\n     heddle join ${word}\n\n   This token makes an ephemeral node an ordinary one. On such a node, put the token of its template before the @.\n`,
    `Run \`heddle recover status\` here until all running nodes have reported.${waiting}`,
    "Run `heddle node revoke NAME` again for each node that you have revoked since the backup.",
    isEmpty
      ? "Run `heddle recover finish`, or `heddle recover cancel` if the fabric has no nodes."
      : "Run `heddle recover finish --gone NODE…` with the nodes that are lost, such as that of the old server. Their addresses become free.",
  ];
}
