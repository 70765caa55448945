/** The command line. */
export const cliCodes = {
  /**
   * `heddle forget` cannot remove a machine now: its agent runs, the store has no quorum, or a recovery is in progress.
   * `heddle node forget` refuses an ephemeral node whose agent runs.
   * Fix: Do what the message says, and repeat the command.
   */
  CLI_FORGET_REFUSED: {},
  /**
   * The `backup-command` of the configuration file has failed, or took longer than half of the interval between backups.
   * The backup on this machine is good.
   * Fix: Correct the command or its destination, and run `systemctl start heddle-backup`.
   */
  CLI_BACKUP_COMMAND: {},
  /**
   * Another client changed the value after the command had read it, and nothing was written. For `heddle lock`:
   * the lock was not free in time, was lost, or is in use with another number of holders. For `heddle snapshot save`:
   * the store looks emptied beside the previous backup.
   * Fix: Read the current value, then run the command again. For a lock or a backup, follow the message.
   */
  CLI_CONFLICT: {},
  /**
   * A process loads the code of a feature at its first use, and an upgrade has removed that file. Features that
   * were in use before keep working.
   * Fix: Restart the process, which then runs the new release.
   */
  CLI_FILES_REPLACED: {},
  /**
   * The command would delete or replace something that its arguments do not name, and got no yes. Nothing was changed.
   * Fix: Run the command at a terminal, and answer its question. In a script, or if standard input is a pipe, review the
   * changes with `--dry-run`, and add `--yes`.
   */
  CLI_NOT_CONFIRMED: { exit: 2 },
  /**
   * The key, name or node does not exist. Scripts can tell this case from a failure by the exit status.
   * Fix: Check the name; the message says which command lists the existing ones.
   */
  CLI_NOT_FOUND: { exit: 4 },
  /**
   * Linux refused access to a file, a directory or a process.
   * Fix: Run the command as root. A process that needs nothing from the kernel (`heddle server`) can run as
   * another user with its own `--run-dir` and `--data-dir`.
   */
  CLI_PERMISSION: {},
  /**
   * `heddle init` or `heddle join` could not start a unit, or the started process did not get ready. The settings stay
   * in place.
   * Fix: Correct the cause that the message names, and run the command again.
   */
  CLI_SETUP_FAILED: {},
  /**
   * `heddle init` or `heddle join` changed nothing, because the machine lacks systemd, Heddle's units or a free port,
   * or because it is already set up in another way. `heddle init --restore` also refuses a machine that has a fabric.
   * Fix: Follow the message. A machine that was set up by hand keeps working without these commands.
   */
  CLI_SETUP_REFUSED: {},
  /**
   * The operating system refused something that the command needs, such as a file or a terminal. The message
   * contains the system call, the path and the reason.
   * Fix: Correct that and run the command again.
   */
  CLI_SYSTEM: {},
  /**
   * An argument or option of the command, or a line of the configuration file, is not valid.
   * Fix: Correct it as the message says. `--help` lists the arguments and options.
   */
  CLI_USAGE: { exit: 2 },
} as const;
