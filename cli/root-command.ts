/** The command `heddle` itself, and the commands that start a process. */
import { Command } from "commander";
import manifest from "../package.json" with { type: "json" };
import { findPlaces } from "./config/places.ts";
import { isRole, roles } from "./config/roles.ts";
import { helpLayout } from "./definitions/help.ts";
import { defineProcesses } from "./definitions/processes.ts";
import { defineServers } from "./definitions/servers.ts";

export type Definition = (program: Command) => void;

export const processCommands: readonly string[] = [...roles, "reload", "down"];
export const processDefinitions: readonly Definition[] = [defineProcesses, defineServers];

/** Words that the help texts use without explaining them. */
export const terms: Readonly<Record<string, string>> = {
  fabric: "all servers and nodes that work together, with their networks",
  node: "a host that runs an agent, and whose containers are in the fabric",
  store: "the database of the servers: SQLite, etcd or Consul",
  pool: "an address range of a network, from which nodes take blocks",
  instance: "one address and port at which a service runs, such as a container",
  datacenter: "a fabric as other fabrics see it; links connect datacenters",
};

const epilog = `
Terms:
${Object.entries(terms)
  .map(([term, meaning]) => `  ${term.padEnd(12)}${meaning}`)
  .join("\n")}

First steps:
  heddle init                    # set up an installed package as the first machine of a fabric
  heddle up                      # or run a fabric in this terminal
  heddle status                  # show its state
  heddle dns web.service.consul  # look up a name

Commands read their ACL token from HEDDLE_TOKEN.
Exit status: 0 success, 1 failure, 2 wrong usage, 3 Heddle cannot be reached, 4 not found, 5 copied machine.`;

/** Returns a program with these commands; nothing runs yet. Subcommands inherit the settings of the program. */
export function programWith(commands: readonly Definition[]): Command {
  const program = new Command("heddle")
    .enablePositionalOptions()
    .description("Container networking and service discovery for one machine or many.")
    .version(manifest.version, "-V, --version", "print the version")
    .configureHelp(helpLayout)
    .exitOverride()
    .showHelpAfterError("(run the command with --help to list its arguments and options)")
    .addHelpText("after", epilog);
  program.hook("preAction", (_, command) => (isRole(command) ? undefined : findPlaces(command)));
  for (const define of commands) define(program);
  return program;
}
