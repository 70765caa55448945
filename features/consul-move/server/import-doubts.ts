/** Finds the signs that an import would delete data that is still needed. Pure. */
import { count } from "../../../base/text/index.ts";
import { addingTo, type Loss } from "../messages.ts";
import type { ConsulKeys } from "./consul-keys.ts";
import { type Copy, deletesAll } from "./copy-entries.ts";
import type { MoveRecord } from "./move-record.ts";

export function doubtsAbout(
  { index, keys }: Pick<ConsulKeys, "index" | "keys">,
  { round, own, importedIndex }: MoveRecord,
  ofKeys: Copy["differences"][number],
  { differences }: Pick<Copy, "differences">,
): Loss[] {
  const lost = ofKeys.change.length + ofKeys.delete.length;
  const emptied = differences.filter((each) => deletesAll(each) && (each !== ofKeys || keys.length === 0));
  // A complete backup lacks the record, and the hosts know only its stage and its round.
  const isRestored = round > 0 && importedIndex === undefined && own.length === 0;
  const tokens = differences.find(({ kind }) => kind === "token")?.delete.length ?? 0;
  const doubts: Loss[] = [];
  const lose = addingTo(doubts);
  if (isRestored && tokens > 0)
    lose(
      "own-tokens",
      `the restored fabric cannot tell its own tokens, so the import would delete ${count(tokens, "token")} that Consul lacks`,
    );
  if (round === 0 && lost > 0)
    lose("own-keys", `the first import would replace or delete ${count(lost, "key")} of this fabric`);
  if (index < (importedIndex ?? 0))
    lose("older-keys", "Consul's keys are older than those of the last import, as after a restore");
  for (const { kind } of round > 0 ? emptied : [])
    lose(`every ${kind}`, `Consul has no ${kind}, so Heddle's copy would lose every ${kind}`);
  return doubts;
}
