/** The command `heddle render`. */
export const renderCodes = {
  /**
   * The command of `--check` refused the new files. All old files are still in place. The message has the end of
   * its output. Its line numbers refer to the refused text, which `--dry-run` prints.
   * Fix: Correct the module or the data; the check is repeated.
   */
  RENDER_CHECK_FAILED: {},
  /**
   * An editor or a second `heddle render` wrote the file while its new text was being checked. No file was
   * replaced.
   * Fix: Run one renderer per file. A running renderer retries; with `--once`, repeat the command.
   */
  RENDER_FILE_CHANGED: {},
  /**
   * With `--once` or `--dry-run`, a service or a key that the module reads did not appear within `--timeout`. No
   * file was changed.
   * Fix: Create what the message names, give `key` a default value, or allow an empty service with `allowNone`.
   */
  RENDER_INCOMPLETE: {},
  /**
   * The module could not be loaded, threw an error, did not return in time, or returned something other than text.
   * No file was changed. The message names the file and the line.
   * Fix: Correct it; `heddle render` loads it again.
   */
  RENDER_MODULE_FAILED: {},
  /**
   * All instances of a service lack a port, or have an address that is invalid or does not resolve. No file was
   * changed.
   * Fix: Register them with an address and a port.
   */
  RENDER_NO_SERVER: {},
  /**
   * The new files passed the check and are in place, but the command of `--reload` failed. It is repeated, also
   * after a restart of `heddle render`.
   * Fix: Correct the cause; the message has the end of the command's output.
   */
  RENDER_RELOAD_FAILED: {},
  /**
   * `haproxy.cfg` has only one of the two comments around Heddle's section. Nothing was changed.
   * Fix: Remove the rest of that section; it is written again.
   */
  RENDER_SECTION_BROKEN: {},
  /**
   * A text has characters that the configuration format cannot quote, such as line ends, or `$` in nginx. HAProxy
   * also reads some quoted words as syntax, such as `}` and the empty text. No file was changed.
   * Fix: Change the text at its source, or leave it out in the module.
   */
  RENDER_TEXT_REFUSED: {},
} as const;
