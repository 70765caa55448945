/** Sets, which `heddle apply` declares. */
export const setCodes = [
  /**
   * Another apply did not end within `setLockWaitMs`, or this server lost its turn during the apply.
   * Fix: Repeat the command.
   */
  "SET_BUSY",
  /**
   * The file declares something that exists and belongs to another set, or to none. Or the file has the name of a set
   * with which it has too little in common. Nothing was changed.
   * Fix: Remove the entry from the file, or take it over with `--adopt`. If the name is taken, choose another one; pass
   * `--replace` only if that set is yours.
   */
  "SET_FOREIGN",
  /**
   * The file is not a declaration. Nothing was changed.
   * Fix: Correct the line and field that the message names. docs/reference/declaration.md lists the fields.
   */
  "SET_INVALID",
  /**
   * A set is too large (`setBytesMax`), or there are too many sets or requests.
   * Fix: Move entries to a file with another set name and apply that file first, with `--adopt`; or combine small sets.
   */
  "SET_LIMIT",
  /**
   * The fabric has no set of this name.
   * Fix: List the sets with `heddle set ls`.
   */
  "SET_NOT_FOUND",
  /**
   * The fabric or the file has changed since the plan that `--plan` names. Nothing was changed.
   * Fix: Run `heddle plan` again, and review its difference.
   */
  "SET_PLAN_OUTDATED",
] as const;
