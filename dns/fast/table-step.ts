/** Steps that keep a copy of the table of cached responses up to date. */
import type { AnswerTable } from "./answer-table.ts";
import type { ScopeRange } from "./cache-scopes.ts";
import type { CachedReplies } from "./cached-replies.ts";
import type { CachedResponse } from "./cached-response.ts";

export type TableStep =
  | {
      readonly kind: "learn";
      readonly key: Uint8Array;
      readonly answer: CachedResponse;
      /** Its position in the arena. */
      readonly at: number;
      /** Keys of the responses that it replaces. */
      readonly evicted?: readonly Uint8Array[];
    }
  | { readonly kind: "forget"; readonly keys: readonly Uint8Array[] }
  | { readonly kind: "clear" }
  /** Empties the table, because its keys have the previous scopes. */
  | { readonly kind: "scopes"; readonly ranges: readonly ScopeRange[] }
  /** The option at the end of every OPT record from now on. */
  | { readonly kind: "notice"; readonly option: Uint8Array };

/** Applies a step to a follower's table. */
export function applyStep(table: AnswerTable, replies: CachedReplies, step: TableStep): void {
  switch (step.kind) {
    case "learn":
      for (const key of step.evicted ?? []) table.forget(key);
      table.learn(step.key, step.answer, step.at);
      break;
    case "forget":
      for (const key of step.keys) table.forget(key);
      break;
    case "clear":
      table.clear();
      break;
    case "scopes":
      table.clear();
      replies.scopes = step.ranges;
      break;
    case "notice":
      replies.setNotice(step.option);
      break;
    default:
      step satisfies never;
  }
}
