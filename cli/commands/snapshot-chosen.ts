/**
 * `heddle snapshot restore` with a selection: restores chosen user data into the running fabric. It sends only the chosen
 * records, so the keys of the CA and the ACL tokens in a complete backup never leave this process.
 */
import { buffer } from "node:stream/consumers";
import {
  packForRestore,
  packSnapshot,
  type RestoreResult,
  type Snapshot,
  tenantsOf,
} from "../../api/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { printable } from "../../base/files/index.ts";
import { formatNumber } from "../../base/text/index.ts";
import {
  isNamed,
  type LeftOut,
  leftOutText,
  type RestoreAction,
  type Selection,
  selectRecords,
} from "../../registry/index.ts";
import { type ConfirmFlags, confirm } from "../confirm.ts";
import { connect } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import type { Progress } from "../progress.ts";

export interface SelectionFlags {
  readonly key?: readonly string[];
  readonly prefix?: readonly string[];
  readonly policy?: readonly string[];
  readonly userData?: boolean;
  readonly prune?: boolean;
  readonly adopt?: boolean;
  readonly store?: string;
}

export const selectionFlags = "--key KEY, --prefix PREFIX, --policy NETWORK/NAME or --user-data";
/** The server answers when it has written everything. */
const restoreTimeoutMs = 600_000;

/** For each action: its word in a dry run, its word afterwards, and the maximum number of its lines. */
const shown: Record<RestoreAction, readonly [planned: string, done: string, linesMax: number]> = {
  create: ["create", "created", 100],
  change: ["change", "changed", 100],
  delete: ["delete", "deleted", 100],
  skip: ["skip", "skipped", 100],
  keep: ["leave", "left", 10],
  same: ["leave", "left", 10],
};
const remarks: Partial<Record<RestoreAction, string>> = {
  keep: "not in the backup",
  same: "equal to the backup",
};

/** Returns undefined if no flag chooses anything. @throws CLI_USAGE */
export function selectionOf(file: string, flags: SelectionFlags): Selection | undefined {
  const { key: keys = [], prefix: prefixes = [], policy: policies = [], userData: all = false } = flags;
  const isChosen = all || keys.length + prefixes.length + policies.length > 0;
  const usage = (why: string) => new FabricError("CLI_USAGE", `restore ${file}: ${why}`);
  if (!isChosen && flags.prune) throw usage(`--prune needs a selection; add ${selectionFlags}`);
  // A script passes an empty prefix when its variable is not set.
  if (flags.prune && prefixes.includes(""))
    throw usage(
      "an empty --prefix with --prune would delete every newer key; name a prefix, or use --user-data",
    );
  if (isChosen && flags.store !== undefined)
    throw usage("chosen data is restored through a running server; omit --store");
  return isChosen ? { keys, prefixes, policies, all } : undefined;
}

/** @throws CLI_NOT_CONFIRMED, REGISTRY_SNAPSHOT_NO_MATCH, REGISTRY_SNAPSHOT_INVALID, REGISTRY_PERMISSION_DENIED, errors of the API */
export async function restoreChosen(
  file: string,
  { head, records }: Snapshot,
  selection: Selection,
  options: RemoteOptions & SelectionFlags & ConfirmFlags,
  progress: Progress,
) {
  const { datacenter, revision, at } = head;
  const { prune = false, dryRun = false } = options;
  const chosen = selectRecords(records, selection);
  const client = connect({ ...options, timeoutMs: restoreTimeoutMs });
  const query = new URLSearchParams({ all: `${selection.all}`, prune: `${prune}` });
  for (const key of selection.keys) query.append("key", key);
  for (const prefix of selection.prefixes) query.append("prefix", prefix);
  for (const policy of selection.policies) query.append("policy", policy);
  const path = `/v1/heddle/restore?${query}&dry-run=`;
  // A server that refuses a long upload closes the connection, and its reason is lost. A dry run without records gets it.
  const empty = await buffer(packSnapshot({ datacenter, revision, at }, []));
  await client.send("PUT", `${path}true`, empty).catch((error: unknown) => {
    if (!isFabricError(error, "REGISTRY_SNAPSHOT_NO_MATCH")) throw error;
  });
  const source = `${file} (datacenter ${datacenter}, saved ${at})`;
  const send = async (isDryRun: boolean) => {
    progress.step(isDryRun ? "comparing" : "restoring");
    const archive = archiveOf({ head, records }, chosen, options);
    const { body } = await client.upload("PUT", `${path}${isDryRun}`, archive);
    const result: RestoreResult = JSON.parse(body.toString());
    return {
      facts: { file, ...head, dryRun: isDryRun, ...result },
      text: restoreText(source, result, isDryRun),
    };
  };
  if (!dryRun && !options.yes) {
    const plan = await send(true);
    const { counts, steps } = plan.facts;
    const named = steps.filter((step) => step.action === "change" && isNamed(selection, step));
    const needsYes = counts.change + counts.delete > named.length;
    progress.done();
    await confirm(options, { ...plan, action: `restore from ${file}`, needsYes });
  }
  return send(dryRun);
}

/** An adoption omits the backup's time and its tenants. */
export function archiveOf(snapshot: Snapshot, records: Snapshot["records"], { adopt }: SelectionFlags) {
  const { datacenter, revision, at } = snapshot.head;
  return packForRestore(
    { datacenter, revision, ...(adopt ? { at: "" } : { at, tenants: tenantsOf(snapshot) }) },
    records,
  );
}

export function leftOutLines(leftOut: readonly LeftOut[] = []): readonly string[] {
  return leftOut.map((each) => printable(leftOutText(each)));
}

function restoreText(source: string, { counts, steps, leftOut }: RestoreResult, isDryRun: boolean): string {
  const wordOf = (action: RestoreAction) => shown[action][isDryRun ? 0 : 1];
  const lines = [...Map.groupBy(steps, ({ action }) => action)].flatMap(([action, all]) => {
    const line = (text: string, remark = remarks[action]) =>
      printable(`${wordOf(action).padEnd(8)} ${text}${remark ? ` (${remark})` : ""}`);
    const listed = all
      .slice(0, shown[action][2])
      .map(({ kind, name, reason }) => line(`${kind} ${name}`, reason));
    const more = counts[action] - listed.length;
    return more > 0 ? [...listed, line(`… and ${formatNumber(more)} more`)] : listed;
  });
  const actions = (["create", "change", "delete", "skip"] as const).filter(
    (action) => counts[action] > 0 || action === "create" || action === "change",
  );
  const sums = [
    ...actions.map((action) => `${formatNumber(counts[action])} ${shown[action][1]}`),
    `${formatNumber(counts.keep + counts.same)} left alone`,
  ].join(", ");
  const end = isDryRun
    ? `dry run of ${source}: would be ${sums}. Nothing was changed`
    : `restored from ${source}: ${sums}`;
  return [...lines, ...leftOutLines(leftOut), end].join("\n");
}
