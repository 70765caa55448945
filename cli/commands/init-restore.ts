/**
 * `heddle init --restore FILE`: sets up an empty machine as the only server of the fabric in a complete backup.
 * `cli/setup/restoration.ts` has the decisions.
 *
 * Always holds: the store appears by one rename, with the mark of a recovery in it. No server therefore sees a part of the backup,
 * or gives out an address before the nodes have reported theirs.
 */
import { existsSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Ip } from "../../base/addr/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { keyOfServer } from "../../control/index.ts";
import { aclModeOfBackup, restoreFullBackup } from "../../daemon/index.ts";
import { ipamKeys } from "../../ipam/index.ts";
import type { SnapshotRecord } from "../../registry/index.ts";
import { openStore, syncPath } from "../../store/index.ts";
import { inputName, readBackup } from "../backup-input.ts";
import { carryOut, nodeName, type SetupOptions, writePrivate } from "../setup/carry-out.ts";
import { dockerDnsOption } from "../setup/docker-engine.ts";
import { chooseFastPath } from "../setup/fast-path.ts";
import { printJoinWord } from "../setup/join-word.ts";
import { joinLine, reachableServers } from "../setup/line-addresses.ts";
import { locationSettings } from "../setup/location.ts";
import { addressOf, assertPortsFree, localClient, observeMachine } from "../setup/machine.ts";
import { assertUnchanged, type Machine } from "../setup/plan.ts";
import { listenersOf, portsOf } from "../setup/resources.ts";
import {
  assertRestorable,
  type Backup,
  notesOf,
  planRestore,
  remainingSteps,
  withBackup,
} from "../setup/restoration.ts";
import type { Settings } from "../setup/settings.ts";
import { joinTokenSpec, keptToken, listenerOf, serverOf } from "./init.ts";

const afterwards = `Root on this machine has all rights without a token, and the ACL tokens of the backup are valid again.
The backup has no join tokens, and this server is the only one. After the recovery, further servers join with new tokens.
Repeat the settings of the old server, such as \`upstream\` or \`acl: allow\`, in /etc/heddle/heddle.yaml, and run this command again.`;

export async function initFromBackup(file: string, options: SetupOptions): Promise<void> {
  const machine = await observeMachine("init");
  const { backup, records } = await checkedBackup(file);
  assertRestorable(machine, backup);
  const address = await addressOf(machine, options.advertise);
  const node = nodeName(machine, options.node);
  const fastPath = await chooseFastPath("init", machine, options.fastPath);
  const own = (await ownSettings(machine, options, node, address)).with("init", fastPath.settings);
  const desired = withBackup(own, backup);
  const server = serverOf(desired, address);
  if (machine.roles.length === 0) await assertPortsFree("init", listenersOf(desired));

  const client = localClient(machine.runDir, "server");
  const tokenPath = join(machine.runDir, "join.token");
  let token = machine.status && (await keptToken(client, tokenPath))?.token;
  await carryOut(
    {
      machine,
      desired,
      changes: planRestore(machine, desired, backup, token !== undefined),
      uses: portsOf(desired),
      notes: [...notesOf(backup, node), ...fastPath.notes],
      apply: {
        store: () => writeStore(join(machine.dataDir, "store.sqlite"), records),
        async token() {
          ({ token } = await client.createToken(joinTokenSpec));
          writePrivate(tokenPath, `${token}\n`);
        },
      },
      async conclude() {
        const servers = (await reachableServers(client)) ?? ([server] as const);
        const word = printJoinWord(token ?? "", joinLine(servers, "node").addresses);
        const recovery = await client.recovery();
        const words = word + dockerDnsOption();
        const steps = remainingSteps(recovery, { server: keyOfServer(server), word: words });
        const remaining =
          steps.length === 0
            ? `The recovery has ended, so the backup was not applied again. To add a node, run as root there:\n\n  heddle join ${words}`
            : `Running containers keep their addresses. No node joins before you have taken these steps:\n\n${steps.map((step, at) => `${at + 1}. ${step}`).join("\n")}\n\n${afterwards}`;
        return {
          fields: { server: keyOfServer(server), join: word, backup, recovery },
          text: `Node ${node} runs the server of the restored fabric. ${remaining}`,
        };
      },
    },
    options,
  );
}

/** Restores into memory once, so that every fault of the file shows before the first change. */
async function checkedBackup(path: string) {
  const { head, records } = await readBackup(path);
  const file = inputName(path);
  if (head.version !== 2)
    throw new FabricError(
      "CLI_USAGE",
      `restore ${file}: the file has user data only; use a complete backup, such as those in /var/lib/heddle-backup`,
    );
  await restoreInto("memory", records);
  const keys = records.map(({ key }) => key);
  const backup: Backup = {
    file,
    at: head.at,
    revision: head.revision,
    datacenter: head.datacenter,
    nodes: keys.flatMap((key) => (key.startsWith(ipamKeys.nodes) ? key.slice(ipamKeys.nodes.length) : [])),
    acl: aclModeOfBackup(records),
  };
  return { backup, records };
}

async function ownSettings(
  machine: Machine,
  options: SetupOptions,
  node: string,
  address: Ip,
): Promise<Settings> {
  const { settings, hasJournal } = machine;
  if (hasJournal) assertUnchanged("init", "--node", nodeName(machine, undefined), node);
  return settings.with("init", {
    grpc: await listenerOf(settings, options, address),
    node: options.node === undefined || hasJournal ? undefined : node,
    advertise: options.advertise && address,
    ...locationSettings("init", settings, options),
  });
}

async function writeStore(path: string, records: readonly SnapshotRecord[]): Promise<void> {
  const partial = `${path}.partial`;
  // SQLite would apply the log of an earlier file to the new one.
  const remove = (file: string) => {
    for (const suffix of ["", "-wal", "-shm"]) rmSync(file + suffix, { force: true });
  };
  remove(partial);
  try {
    await restoreInto(`sqlite:${partial}`, records);
    if (existsSync(`${partial}-wal`) || existsSync(path))
      throw new FabricError(
        "CLI_SETUP_FAILED",
        `write ${path}: the disk is full, or a server has started meanwhile; correct that, then run this command again`,
      );
    remove(path);
    renameSync(partial, path);
    syncPath(dirname(path));
  } finally {
    remove(partial);
  }
}

async function restoreInto(spec: string, records: readonly SnapshotRecord[]): Promise<void> {
  const store = await openStore(spec, { clock: systemClock });
  try {
    await restoreFullBackup(store, systemClock, records);
  } finally {
    await store.close();
  }
}
