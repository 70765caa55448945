/**
 * Makes the entries of some kinds on one side equal to those on the other, in either direction.
 *
 * Always holds: an entry that the target refuses does not stay there in an earlier form, which could have more rights.
 */
import { isFabricError } from "../../../base/errors/index.ts";
import { Slots } from "../../../base/queue/index.ts";
import { isSame } from "../consul-api.ts";
import { consulMoveLimits } from "../limits.ts";
import { type Difference, type Findings, loss, noDifference } from "../messages.ts";
import type { Entry, EntryKind, Side } from "./entry-kinds.ts";

export interface Copy extends Findings {
  readonly differences: Difference[];
  /** The entries that the target lacks because it refused them, as `NOUN NAME`. */
  readonly skipped: string[];
  readonly notes: string[];
}

export function emptyCopy(): Copy {
  return { differences: [], obstacles: [], losses: [], skipped: [], notes: [] };
}

export function deletesAll({ create, change, delete: deleted, same }: Difference): boolean {
  return deleted.length > 0 && create.length + change.length + same === 0;
}

export interface CopyOptions {
  readonly from: Side;
  readonly to: Side;
  /** Entries of the target that the source lacks on purpose. */
  readonly stays: (subject: string, entry: Entry) => boolean;
  /** Entries of the source that are not meant for the target. */
  readonly isLeftOut: (subject: string, entry: Entry) => boolean;
  /** True if the target's entry of that name is another one, which must not be overwritten. */
  readonly isTaken: (subject: string) => boolean;
  readonly isDryRun: boolean;
  /** Returns the reason why the target would not create the entry, where a dry run can know it. */
  readonly whyNotCreated?: (entry: Entry) => string | undefined;
}

export const subjectOf = ({ noun }: EntryKind, { name }: Entry) => `${noun} ${name}`;

/** Adds its results to `copy`. @throws MOVE_CONSUL_UNREACHABLE, MOVE_REQUEST_REFUSED for a failure that is not one entry's */
export async function copyEntries(
  kinds: readonly EntryKind[],
  options: CopyOptions,
  copy: Copy,
): Promise<void> {
  for (const kind of kinds) await copyKind(kind, options, copy);
}

async function copyKind(kind: EntryKind, options: CopyOptions, copy: Copy): Promise<void> {
  const { from, to, stays, isLeftOut, isTaken, isDryRun } = options;
  const [source, target] = await Promise.all([kind.list(from), kind.list(to)]);
  const byName = (entries: readonly Entry[]) => new Map(entries.map((entry) => [entry.name, entry]));
  const desired = byName(source.filter((entry) => !isLeftOut(subjectOf(kind, entry), entry)));
  const existing = byName(target);
  const difference = noDifference(kind.noun);
  copy.differences.push(difference);

  const refuse = async (entry: Entry, why: string) => {
    const subject = subjectOf(kind, entry);
    const described =
      entry.shown["Description"] && kind.noun === "token" ? ` (${entry.shown["Description"]})` : "";
    const lacksMethod = copy.skipped.includes(
      `auth method ${String(entry.content["AuthMethod"]).toLowerCase()}`,
    );
    const isVital = kind.isVital?.(entry) && !lacksMethod;
    const text = `${subject}${described} cannot be copied: ${why}`;
    if (isVital) copy.obstacles.push(text);
    else copy.losses.push(loss(`refused ${kind.noun}`, text));
    copy.skipped.push(subject);
    const current = existing.get(entry.name);
    if (current && !isVital && !isDryRun) await kind.remove(to.api, current);
  };
  const put = async (entry: Entry) => {
    const subject = subjectOf(kind, entry);
    const current = existing.get(entry.name);
    if (entry.lost) copy.losses.push(loss(entry.lost.name, `${subject}: ${entry.lost.text}`));
    if (current && isTaken(subject))
      copy.obstacles.push(`${subject} exists on both sides; delete or rename one of them`);
    else if (entry.flaw) await refuse(entry, entry.flaw);
    else if (current && isSame(current.content, entry.content)) difference.same++;
    else {
      const foreseen = current ? undefined : options.whyNotCreated?.(entry);
      const why = isDryRun ? foreseen : await refusalOf(() => kind.put(to.api, entry, current));
      if (why) await refuse(entry, why);
      else difference[current ? "change" : "create"].push(entry.name);
    }
  };

  const gone = target.filter((entry) => !desired.has(entry.name) && !stays(subjectOf(kind, entry), entry));
  for (const { name } of gone) difference.delete.push(name);
  if (!isDryRun) await inParallel(gone, (entry) => kind.remove(to.api, entry));
  await inParallel([...desired.values()], put);
}

/** Consul answers most invalid entries with 500 too, so only these words show that a failure is not the entry's. */
const outage =
  /^No cluster leader|^Internal error|rpc error (?:getting client|making call: (?:EOF|i\/o|stream closed))|leadership lost|No known Consul servers|not the leader|under the lock/i;

/** Returns the target's reason if it refuses the entry. */
async function refusalOf(put: () => Promise<unknown>): Promise<string | undefined> {
  try {
    await put();
    return undefined;
  } catch (error) {
    if (!isFabricError(error, "MOVE_REQUEST_REFUSED")) throw error;
    const { status, reason } = error.details;
    if (status === 403 || status === 429 || status === 503 || outage.test(String(reason))) throw error;
    return String(reason);
  }
}

/** Waits for all jobs, also after a failure, so that none writes after the command has ended. */
export async function inParallel<T>(items: readonly T[], job: (item: T) => Promise<unknown>): Promise<void> {
  const slots = new Slots(consulMoveLimits.copiesMax);
  let failure: { readonly error: unknown } | undefined;
  const run = async (item: T) => failure ?? job(item).catch((error: unknown) => (failure ??= { error }));
  await Promise.all(items.map((item) => slots.run(() => run(item))));
  if (failure) throw failure.error;
}
