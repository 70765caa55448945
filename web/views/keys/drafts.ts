/** Unsaved changes of keys. They survive a visit to another view, and the browser asks before it closes the tab. */
import { signal } from "@preact/signals";
import type { ValueText } from "./value-text.ts";

export interface Draft extends ValueText {
  /** Revision that the user saw when the change began; 0 for a new key. */
  readonly cas: number;
}

export const drafts = signal<ReadonlyMap<string, Draft>>(new Map());

const askFirst = (event: Event) => event.preventDefault();

export function setDraft(key: string, draft: Draft | undefined): void {
  const all = new Map(drafts.peek());
  if (draft) all.set(key, draft);
  else all.delete(key);
  drafts.value = all;
  if (all.size > 0) addEventListener("beforeunload", askFirst);
  else removeEventListener("beforeunload", askFirst);
}
