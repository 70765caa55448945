/**
 * The one confirmation of all commands that delete or replace what their arguments do not name. `asksFirst` of
 * `definitions/options.ts` gives such a command its options, and `confirm.test.ts` lists these commands.
 *
 * Always holds: without `--yes`, and without a yes at a terminal, such a command changes nothing.
 */
import { FabricError } from "../base/errors/index.ts";
import { printable, printableLines } from "../base/files/index.ts";
import { formatNumber } from "../base/text/index.ts";
import { ask } from "./ask.ts";
import { print } from "./print.ts";

export interface ConfirmFlags {
  readonly dryRun?: boolean;
  readonly yes?: boolean;
  readonly json?: boolean;
}

export interface Preview {
  /** The operation as it stands in the question and in an error, such as `remove set shop`. */
  readonly action: string;
  /** Lists all that the command would change. */
  readonly text: string;
  /** The result of a dry run with `--json`. */
  readonly facts: unknown;
  /** False if the user has named everything that is deleted or replaced. */
  readonly needsYes: boolean;
  /** A name that the user must type instead of a yes. */
  readonly word?: string;
}

/** Names that a list shows; a dry run with `--json` has all of them. */
const previewNamesMax = 100;

/** Returns true if the command may go on, and false after a dry run. @throws CLI_NOT_CONFIRMED */
export async function confirm(flags: ConfirmFlags, preview: Preview): Promise<boolean> {
  const { action, text, facts, needsYes, word } = preview;
  if (flags.dryRun) {
    print(flags, facts, () => `${text}\nThis was a dry run; nothing was changed.`);
    return false;
  }
  if (flags.yes || !needsYes) return true;
  // With --json, standard error is one object.
  if (!flags.json || process.stdin.isTTY) process.stderr.write(`${printableLines(text)}\n`);
  const answer = await ask(printable(`To ${action}, type ${word ?? "yes"}: `));
  if (word === undefined ? /^y(es)?$/i.test(answer ?? "") : answer === word) return true;
  const [cause, fix] =
    answer === undefined
      ? ["there is no terminal to ask", "review the changes with --dry-run, and confirm with --yes"]
      : [`the answer was not ${word ?? "yes"}`, "run the command again when you are ready"];
  throw new FabricError("CLI_NOT_CONFIRMED", `${action}: nothing was changed, because ${cause}`, { fix });
}

/** Confirms an update whose lists replace the previous ones. `lists` has both versions by the name of a member's kind. */
export function confirmLists(
  flags: ConfirmFlags,
  action: string,
  lists: Readonly<Record<string, readonly [before: readonly string[], after: readonly string[] | undefined]>>,
): Promise<boolean> {
  const lost = Object.entries(lists).flatMap(([kind, [before, after = before]]) =>
    before.filter((name) => !after.includes(name)).map((name) => `${kind} ${name}`),
  );
  const needsYes = lost.length > 0;
  const text = needsYes
    ? listing("Each given list replaces the previous one, so this removes:", lost)
    : "This removes nothing.";
  return confirm(flags, { action, text, facts: { removed: lost }, needsYes });
}

/** Returns a title with one indented line per name. */
export function listing(title: string, names: readonly string[]): string {
  const more =
    names.length > previewNamesMax ? [`… and ${formatNumber(names.length - previewNamesMax)} more`] : [];
  return [title, ...[...names.slice(0, previewNamesMax), ...more].map((name) => `  ${printable(name)}`)].join(
    "\n",
  );
}
