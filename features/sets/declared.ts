/** The declarations of sets. */
import type { ErrorDeclarations } from "../../base/errors/index.ts";
import { byKind, type Named, type ProblemDeclarations } from "../../base/problems/index.ts";
import { someOf } from "../../base/text/index.ts";

export const declared = {
  keys: { "a set": ["sets/"] },
  problems: {
    /** A member of a set cannot be restored. */
    "set-not-restored": {
      forOwner: {},
      words: byKind({
        all: ({ failed }: { failed: readonly Named<"name" | "error">[] }) => ({
          summary: someOf(
            failed.map(({ name, error }) => `set ${name}: ${error}`),
            1,
          ),
          fix: "run `heddle apply` with its file again",
        }),
        own: ({ name }: Named<"name">) => ({
          summary: `set ${name} is not as declared`,
          fix: "run `heddle apply` with its file again, which names the cause",
        }),
      }),
    },
  } satisfies ProblemDeclarations,
  /** Sets, which `heddle apply` declares. */
  errors: {
    /**
     * Another apply did not end within `setLockWaitMs`, or this server lost its turn during the apply.
     * Fix: Repeat the command.
     */
    SET_BUSY: { http: 503 },
    /**
     * The file declares something that exists and belongs to another set, or to none. Or the file has the name of a set
     * with which it has too little in common. Nothing was changed.
     * Fix: Remove the entry from the file, or take it over with `--adopt`. If the name is taken, choose another one; pass
     * `--replace` only if that set is yours.
     */
    SET_FOREIGN: { http: 409 },
    /**
     * The file is not a declaration. Nothing was changed.
     * Fix: Correct the line and field that the message names. docs/guides/declaration.md lists the fields.
     */
    SET_INVALID: { http: 400, exit: 2 },
    /**
     * A set is too large (`setBytesMax`), or there are too many sets or requests.
     * Fix: Move entries to a file with another set name and apply that file first, with `--adopt`; or combine small sets.
     */
    SET_LIMIT: { http: 429 },
    /**
     * The fabric has no set of this name.
     * Fix: List the sets with `heddle set ls`.
     */
    SET_NOT_FOUND: { http: 404, exit: 4 },
    /**
     * The fabric or the file has changed since the plan that `--plan` names. Nothing was changed.
     * Fix: Run `heddle plan` again, and review its difference.
     */
    SET_PLAN_OUTDATED: { http: 409 },
  } satisfies ErrorDeclarations,
};
