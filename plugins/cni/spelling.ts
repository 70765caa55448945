/**
 * Finds misspelt Heddle keys in a configuration. CNI allows any additional key, so an unknown one is not an
 * error by itself. But `"netwrk": "blue"` must not silently put a container into another network.
 */
import { editDistance } from "../../base/text/index.ts";

/** Maximum edit distance of a misspelt key; short keys have a lower one. */
const changesMax = 2;
const shortChangesMax = 1;
const shortLength = 4;

export interface Misspelling {
  readonly key: string;
  readonly nearest: string;
}

/** Returns the first key of the object that is not in `known` and resembles one of `ours`. */
export function misspelt(
  object: object,
  ours: readonly string[],
  known: readonly string[] = [],
): Misspelling | undefined {
  for (const key of Object.keys(object)) {
    if (ours.includes(key) || known.includes(key)) continue;
    const nearest = ours.find((each) => isNear(key, each));
    if (nearest !== undefined) return { key, nearest };
  }
  return undefined;
}

function isNear(key: string, known: string): boolean {
  if (Math.abs(key.length - known.length) > changesMax) return false;
  const changes = editDistance(key.toLowerCase(), known.toLowerCase());
  return changes <= (known.length <= shortLength ? shortChangesMax : changesMax);
}
