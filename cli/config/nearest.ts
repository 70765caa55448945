/** Finds the known word that is most similar to a mistyped one. */
import { editDistance } from "../../base/text/index.ts";

/** Returns undefined if no word is similar. Ignores case, hyphens and underscores. */
export function nearest(word: string, known: readonly string[]): string | undefined {
  const plain = plainOf(word);
  const ranked = known
    .map((each) => ({ each, edits: editDistance(plain, plainOf(each)) }))
    .toSorted((a, b) => a.edits - b.edits);
  const [best] = ranked;
  return best && best.edits <= Math.max(1, plain.length / 3) ? best.each : undefined;
}

function plainOf(word: string): string {
  return word.toLowerCase().replace(/[-_ ]/g, "");
}
