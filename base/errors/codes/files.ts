/** Files and directories that Heddle reads or writes. */
export const filesCodes = {
  /**
   * Heddle cannot create a directory that an option names, such as the directory of the store, the data or the
   * socket. The message contains the failing part of the path and the reason.
   * Fix: Use a path on another file system, create the directory yourself, or run as a user with the right to do
   * so.
   */
  FILES_DIRECTORY_FAILED: {},
  /**
   * A file or variable that an option names cannot be read, is empty, is not text, or lacks the certificate or key
   * that it must contain. The message names the option and the cause.
   * Fix: Correct the file or the option.
   */
  FILES_READ_FAILED: { http: 400, exit: 2 },
  /**
   * Heddle cannot write a file: the disk is full or read-only, or the user lacks the right. The previous content
   * is unchanged.
   * Fix: Free some space or grant the right, then run the command or start the process again.
   */
  FILES_WRITE_FAILED: {},
} as const;
