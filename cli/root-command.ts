/** The command `heddle` itself, and the commands that start a process. */
import { Command } from "commander";
import manifest from "../package.json" with { type: "json" };
import { findPlaces } from "./config/places.ts";
import { isRole, roles } from "./config/roles.ts";
import { helpLayout } from "./definitions/help.ts";
import { defineProcesses } from "./definitions/processes.ts";
import { defineServers } from "./definitions/servers.ts";
import { assertDependenciesGiven } from "./dependent-options.ts";

export type Definition = (program: Command) => void;

export const processCommands: readonly string[] = [...roles, "reload", "down"];
export const processDefinitions: readonly Definition[] = [defineProcesses, defineServers];

/** Returns a program with these commands; nothing runs yet. Subcommands inherit the settings of the program. */
export function programWith(commands: readonly Definition[]): Command {
  const program = new Command("heddle")
    .enablePositionalOptions()
    .description("Container networking and service discovery for one machine or many.")
    .version(manifest.version, "-V, --version", "print the version")
    .configureHelp(helpLayout)
    .exitOverride()
    // usage-error.ts words these errors, and has its own suggestions.
    .showSuggestionAfterError(false)
    .configureOutput({ outputError: () => undefined });
  program.hook("preAction", (_, command) => {
    if (isRole(command)) return undefined;
    assertDependenciesGiven(command);
    return findPlaces(command);
  });
  for (const define of commands) define(program);
  return program;
}
