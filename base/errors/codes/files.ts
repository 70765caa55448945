/** Codes of `files`. */
export const filesCodes = {
  FILES_DIRECTORY_FAILED: "A directory of an operator's naming cannot be made.",
  FILES_READ_FAILED: "A file or variable of the operator's cannot be read, or does not hold what it must.",
  FILES_WRITE_FAILED: "A file of the node's own state cannot be written.",
} as const;
