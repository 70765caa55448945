/** Codes of `render`. */
export const renderCodes = {
  RENDER_MODULE_FAILED: "A module could not be loaded, threw an error or returned something else than texts.",
  RENDER_INCOMPLETE: "Data that a module reads did not appear in time.",
  RENDER_CHECK_FAILED: "The check command refused the new files.",
  RENDER_FILE_CHANGED: "Another program changed a file while its new text was being checked.",
  RENDER_RELOAD_FAILED: "The reload command failed after files were replaced.",
  RENDER_NO_SERVER: "No instance of a service has an address and a port.",
  RENDER_SECTION_BROKEN: "Only one end of Heddle's section in a configuration file is left.",
  RENDER_TEXT_REFUSED: "A text has characters that a configuration format cannot quote.",
} as const;
