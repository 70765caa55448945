/** Compares rendered texts with the files on disk. */
import { losslessBytes } from "../../base/files/index.ts";

export interface FoundFile {
  /** Undefined if the file does not exist. */
  readonly content: Uint8Array | undefined;
  /** True if the file was replaced, but the reload afterwards has not succeeded yet. */
  readonly isReloadPending: boolean;
}

export interface FilePlan {
  /** Sorted paths of files that differ. */
  readonly changed: readonly string[];
  readonly needsReload: boolean;
}

/** `found` has every path of `texts`. */
export function planFiles(
  texts: Readonly<Record<string, string>>,
  found: ReadonlyMap<string, FoundFile>,
): FilePlan {
  const isChanged = (path: string) => {
    const content = found.get(path)?.content;
    return content === undefined || Buffer.compare(content, losslessBytes(texts[path] ?? "")) !== 0;
  };
  const paths = Object.keys(texts).toSorted();
  const changed = paths.filter(isChanged);
  const isPending = paths.some((path) => found.get(path)?.isReloadPending);
  return { changed, needsReload: changed.length > 0 || isPending };
}
