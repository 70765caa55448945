/** `heddle snapshot save | restore | inspect | unwatch`: archives of user data or of a complete store. */

import { existsSync } from "node:fs";
import type { Command } from "commander";
import { packSnapshot } from "../../api/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { printable } from "../../base/files/index.ts";
import { count, formatNumber, someOf } from "../../base/text/index.ts";
import { fullBackup, restoreFullBackup } from "../../daemon/index.ts";
import { Registry, selectableNames } from "../../registry/index.ts";
import { type EngineAccess, openStore, type Store } from "../../store/index.ts";
import { inputName, readBackup } from "../backup-input.ts";
import { type BackupJob, runBackupJob } from "../backup-job.ts";
import { backupOutput, type Download } from "../backup-output.ts";
import { configFileOf } from "../config/configured.ts";
import { configuredStore } from "../config/configured-store.ts";
import { backupCommandKey } from "../config/roles.ts";
import { type ConfirmFlags, confirm } from "../confirm.ts";
import { connect, connectServer } from "../connection.ts";
import { assertNotEmptied } from "../emptied-backup.ts";
import { exitSoon } from "../exit.ts";
import { duration, type RemoteOptions, type StoreFlags } from "../options.ts";
import { print } from "../print.ts";
import { Progress } from "../progress.ts";
import { restoreChosen, type SelectionFlags, selectionFlags, selectionOf } from "./snapshot-chosen.ts";
import { replaceUserData } from "./snapshot-replace.ts";

type RestoreOptions = RemoteOptions & Pick<StoreFlags, "store">;
type SaveOptions = RestoreOptions & {
  readonly userData?: boolean;
  readonly allowEmpty?: boolean;
  readonly every?: string;
  readonly config?: string;
  readonly datacenter: string;
};

export async function save(file: string, command: Command): Promise<void> {
  const options = command.opts<SaveOptions>();
  const { store, userData, datacenter } = options;
  const job = jobOf(file, options);
  const progress = new Progress("saving");
  const download: Download = async (take) => {
    const write = async (archive: AsyncIterable<Uint8Array>) => {
      await take(progress.counted(archive));
      progress.step("checking the file");
    };
    if (store !== undefined) {
      assertExists(store);
      const { access } = await configuredStore(command);
      await withStore(store, access, (open) => saveStore(open, datacenter, write));
    } else if (userData) await connect(options).download("/v1/snapshot?format=consul", write);
    else await connectServer(options).download("/v1/heddle/backup", write).catch(offerUserData);
  };
  const write = async () => {
    const output = backupOutput(file);
    if (output.discards && options.every !== undefined)
      throw new FabricError("CLI_USAGE", `save a regular backup: ${output.name} discards it; name a file`);
    const saved = await output.save(download, async ({ records }, path) => {
      if (!userData && !options.allowEmpty) await assertNotEmptied(path, records);
    });
    return { ...saved, output };
  };
  try {
    const { head, records, output } = await (job ? runBackupJob(options, job, write) : write());
    progress.done();
    const outcome = output.discards
      ? `checked, but not kept, because ${output.name} discards it`
      : `saved ${output.file === undefined ? `to ${output.name}` : file}`;
    print(
      options,
      { file, ...head, records: records.length },
      () => `${outcome}: ${count(records.length, "record")} of revision ${head.revision}`,
      output.isStandardOutput ? process.stderr : process.stdout,
    );
  } finally {
    progress.done();
    exitSoon();
  }
}

function offerUserData(cause: unknown): never {
  if (!isFabricError(cause, "API_SOCKET_ONLY")) throw cause;
  throw new FabricError(cause.code, `${cause.message}, or add --user-data to save only keys and policies`, {
    cause,
  });
}

/** Returns undefined for a backup that no server records. @throws CLI_USAGE */
function jobOf(file: string, options: SaveOptions): BackupJob | undefined {
  const { store, userData, every } = options;
  const command = async () => (await configFileOf(options))?.text(backupCommandKey);
  const isRecorded = !userData && store === undefined;
  if (every === undefined) return isRecorded ? { file, everyMs: undefined, command } : undefined;
  if (!isRecorded)
    throw new FabricError(
      "CLI_USAGE",
      `save ${file}: --every is for backups through a running server; omit --store`,
    );
  return { file, everyMs: duration("--every", every), command };
}

export async function restore(file: string, command: Command): Promise<void> {
  const options = command.opts<RestoreOptions>();
  const progress = new Progress("checking the file");
  try {
    const done = await restoreFile(file, command, progress);
    progress.done();
    if (done) print(options, done.facts, () => done.text);
  } finally {
    progress.done();
    exitSoon();
  }
}

async function restoreFile(path: string, command: Command, progress: Progress) {
  const file = inputName(path);
  const options = command.opts<RestoreOptions & SelectionFlags & ConfirmFlags>();
  const selection = selectionOf(file, options);
  // Detects a damaged file before anything is sent.
  const { head, records } = await readBackup(path);
  if (selection) return restoreChosen(file, { head, records }, selection, options, progress);
  const isCompleteStore = head.version === 2;
  const { spec, access } = isCompleteStore
    ? await configuredStore(command)
    : { spec: options.store, access: {} };
  if (isCompleteStore !== (spec !== undefined)) {
    throw new FabricError(
      "CLI_USAGE",
      isCompleteStore
        ? `restore ${file}: the file is a complete backup; to undo a change in the running fabric, add ${selectionFlags}; to replace a lost store, stop the servers and name an empty store with --store, for example sqlite:/var/lib/heddle/store.sqlite`
        : `restore ${file}: the file holds user data only; omit --store to restore it through a running server`,
    );
  }
  if (spec === undefined) return replaceUserData(file, { head, records }, options, progress);
  const facts = { file, ...head, records: records.length };
  const content = `${count(records.length, "record")} of revision ${head.revision}`;
  const text = `This writes ${content} into ${spec}, unless that store has nodes or user data.`;
  progress.done();
  if (!(await confirm(options, { action: `restore ${file}`, text, facts, needsYes: false })))
    return undefined;
  progress.step("restoring");
  const { wasEmpty } = await withStore(spec, access, (store) =>
    restoreFullBackup(store, systemClock, records),
  );
  // Servers may still run on the replaced content, and nodes may have joined it. A new id makes the servers restart.
  const rollback = { isKnown: true, marks: () => [] };
  if (!wasEmpty) await (await openStore(spec, { clock: systemClock, access, rollback })).close();
  return {
    facts,
    text: `restored ${file}: ${content}\nStart the servers, then run \`heddle recover status\`.`,
  };
}

export async function inspect(
  file: string,
  options: { readonly json?: boolean; readonly list?: boolean },
): Promise<void> {
  const { head, records } = await readBackup(file);
  if (options.list) {
    const entries = selectableNames(records);
    const lines = entries.map(({ kind, name }) => printable(`${kind.padEnd(7)} ${name}`));
    return print(options, { ...head, entries }, () => lines.join("\n") || "no keys and no policies");
  }
  const kinds = new Map<string, { count: number; bytes: number }>();
  for (const { key, value } of records) {
    const kind = /^(?:catalog\/|ipam\/|trust\/|acl\/)?[^/]+/.exec(key)?.[0] ?? "";
    const sums = kinds.get(kind) ?? { count: 0, bytes: 0 };
    kinds.set(kind, { count: sums.count + 1, bytes: sums.bytes + key.length + value.length });
  }
  const rows = [...kinds].map(([kind, sums]) => ({ kind, ...sums }));
  print(options, { ...head, kinds: rows }, () =>
    [
      `${head.version === 2 ? "complete store, including secrets; " : ""}datacenter ${head.datacenter}, revision ${head.revision}, ${head.at}`,
      ...rows.map(
        (row) => `${row.kind.padEnd(20)} ${formatNumber(row.count).padStart(8)} ${count(row.bytes, "byte")}`,
      ),
    ].join("\n"),
  );
}

export async function unwatch(server: string | undefined, options: RemoteOptions): Promise<void> {
  const query = server === undefined ? "" : `?server=${encodeURIComponent(server)}`;
  const unwatched = await connect(options).json<readonly string[]>("DELETE", `/v1/heddle/backups${query}`);
  print(options, { unwatched }, () =>
    unwatched.length > 0
      ? `no longer expecting backups from ${someOf(unwatched)}; a timer that still runs there starts the watch again`
      : "no backups were expected",
  );
}

async function saveStore(
  store: Store,
  datacenter: string,
  write: (archive: AsyncIterable<Uint8Array>) => Promise<void>,
): Promise<void> {
  const registry = await Registry.open({ store, clock: systemClock, datacenter });
  try {
    const { revision, records } = await fullBackup(store, registry);
    const at = new Date(systemClock.wallMs()).toISOString();
    await write(packSnapshot({ datacenter, revision, at, content: "whole" }, records));
  } finally {
    await registry.close();
  }
}

/** Keeps a mistyped path from creating an empty store. @throws CLI_NOT_FOUND */
function assertExists(spec: string): void {
  const [, path] = /^sqlite:(.+)$/s.exec(spec) ?? [];
  if (path !== undefined && !existsSync(path))
    throw new FabricError("CLI_NOT_FOUND", `open ${spec}: no such file; check the path of the store`);
}

async function withStore<T>(
  spec: string,
  access: EngineAccess,
  use: (store: Store) => Promise<T>,
): Promise<T> {
  if (spec === "memory")
    throw new FabricError(
      "CLI_USAGE",
      "open the store memory: it would be empty, and end with this command",
      {
        fix: "name a lasting store, such as sqlite:/var/lib/heddle/store.sqlite",
      },
    );
  const store = await openStore(spec, { clock: systemClock, access });
  try {
    return await use(store);
  } finally {
    await store.close();
  }
}
