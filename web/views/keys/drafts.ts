/** Unsaved changes of keys. They end with their tab, so the browser asks before it leaves the page. */
import { Kept } from "../../live/kept.ts";
import type { ValueText } from "./value-text.ts";

export interface Draft extends ValueText {
  /** Revision that the user saw when the change began; 0 for a new key. */
  readonly cas: number;
  /** The value of a write whose outcome is unknown, as Base64. */
  readonly sent?: string | undefined;
}

export const drafts = new Kept<Draft>("drafts");

export function guardDrafts(): void {
  addEventListener("beforeunload", (event) => drafts.all.peek().size > 0 && event.preventDefault());
}

/** Asks the user, if the key has a draft. */
export function mayReplaceDraft(name: string): boolean {
  return !drafts.all.peek().has(name) || confirm("Replace your unsaved changes?");
}
