/** `heddle snapshot restore` without a selection: replaces all user data of the running fabric at one moment. */
import { type Snapshot, tenantsOf, unpackSnapshot } from "../../api/index.ts";
import { tenantOfName } from "../../base/tenancy/index.ts";
import { count, someOf } from "../../base/text/index.ts";
import { entriesIn, isSameEntry, type LeftOut } from "../../registry/index.ts";
import { type ConfirmFlags, confirm, listing } from "../confirm.ts";
import { connect } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import type { Progress } from "../progress.ts";
import { archiveOf, leftOutLines, type SelectionFlags } from "./snapshot-chosen.ts";

type ReplaceOptions = RemoteOptions & SelectionFlags & ConfirmFlags;

/** Returns undefined after a dry run. @throws CLI_NOT_CONFIRMED, errors of the API */
export async function replaceUserData(
  file: string,
  snapshot: Snapshot,
  options: ReplaceOptions,
  progress: Progress,
) {
  const { head, records } = snapshot;
  progress.step("comparing");
  const steps = await lossesOf(snapshot, options);
  progress.done();
  const lines = steps.map(({ action, kind, name }) => `${action.padEnd(8)} ${kind} ${name}`);
  const notes = [
    "It also releases all locks, and deletes the histories of keys, the keys with a TTL and the queries with a session.",
    ...(tenantsOf(snapshot)?.length && !options.adopt
      ? ["It leaves out the entries that would change their owner."]
      : []),
  ];
  const title = `This replaces all user data with ${file}, saved ${head.at}${lines.length > 0 ? ":" : "."}`;
  const preview = {
    action: `replace all user data with ${file}`,
    text: [listing(title, lines), ...notes].join("\n"),
    facts: { file, ...head, dryRun: true, steps },
    needsYes: true,
  };
  if (!(await confirm(options, preview))) return undefined;
  progress.step("restoring");
  const archive = progress.counted(archiveOf(snapshot, records, options));
  const { body } = await connect(options).upload("PUT", "/v1/snapshot", archive);
  const leftOut: readonly LeftOut[] = body.length > 0 ? JSON.parse(body.toString()).leftOut : [];
  const untouched = new Set(leftOut.map(({ tenant }) => tenant));
  const deleted = steps.filter(({ action, name }) => action === "delete" && !tenantOfName(name, untouched));
  const deletedSets = deleted.flatMap(({ kind, name }) => (kind === "set" ? name : []));
  const restored = records.length - leftOut.reduce((sum, { entries }) => sum + entries, 0);
  const lost =
    deletedSets.length > 0
      ? `\nDeleted the sets that the snapshot lacks: ${someOf(deletedSets)}. To keep one, run \`heddle apply FILE --adopt\`.`
      : "";
  return {
    facts: {
      file,
      ...head,
      records: restored,
      ...(deletedSets.length > 0 && { deletedSets }),
      ...(leftOut.length > 0 && { leftOut }),
    },
    text: [
      ...(options.yes && lines.length > 0 && leftOut.length === 0
        ? [listing("made these changes:", lines)]
        : []),
      ...leftOutLines(leftOut),
      `restored ${file}: ${count(restored, "record")} of revision ${head.revision}${lost}`,
    ].join("\n"),
  };
}

/**
 * Returns the current entries that the snapshot lacks, and then those that it has in another form. The command compares by
 * itself, because Consul's route has no dry run.
 */
async function lossesOf({ records }: Snapshot, options: RemoteOptions) {
  const saved = new Map(entriesIn(records).map((entry) => [`${entry.kind} ${entry.name}`, entry]));
  const steps: { action: "delete" | "change"; kind: string; name: string }[] = [];
  await connect(options).download("/v1/snapshot?format=lines", async (body) => {
    for (const current of entriesIn((await unpackSnapshot(body)).records)) {
      const { kind, name } = current;
      const entry = saved.get(`${kind} ${name}`);
      if (!entry || !isSameEntry(entry, current))
        steps.push({ action: entry ? "change" : "delete", kind, name });
    }
  });
  return steps.toSorted((a, b) => b.action.localeCompare(a.action));
}
