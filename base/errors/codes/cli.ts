/** Codes of `cli`: invalid use of the command line. */
export const cliCodes = {
  CLI_USAGE: "An argument of a command is not what it takes.",
  CLI_PERMISSION: "The user who runs a command may not do what it needs.",
  CLI_SYSTEM: "The operating system refused something that a command needs.",
  CLI_CONFLICT: "What a command was to change has changed meanwhile.",
  CLI_NOT_FOUND: "What a command was asked for does not exist.",
} as const;
