/**
 * The command line. Each command has a definition in `definitions/` and a module in `commands/`. The module is loaded only when
 * the command runs, so that `heddle kv get` does not load the daemon.
 */

import { Command, CommanderError } from "commander";
import { withoutMark } from "../base/files/index.ts";
import manifest from "../package.json" with { type: "json" };
import { findPlaces } from "./config/places.ts";
import { isRole, roles } from "./config/roles.ts";
import { defineAcl } from "./definitions/acl.ts";
import { defineBgp } from "./definitions/bgp.ts";
import { defineCa } from "./definitions/ca.ts";
import { defineCheck } from "./definitions/check.ts";
import { defineCni } from "./definitions/cni.ts";
import { defineDeclaration } from "./definitions/declaration.ts";
import { defineDns } from "./definitions/dns.ts";
import { defineDocker } from "./definitions/docker.ts";
import { defineDoctor } from "./definitions/doctor.ts";
import { defineEvent } from "./definitions/event.ts";
import { defineFlows } from "./definitions/flows.ts";
import { helpLayout } from "./definitions/help.ts";
import { defineIpam } from "./definitions/ipam.ts";
import { defineKubernetes } from "./definitions/kubernetes.ts";
import { defineKv } from "./definitions/kv.ts";
import { defineExport, defineLink } from "./definitions/link.ts";
import { defineLock } from "./definitions/lock.ts";
import { defineNetavark } from "./definitions/netavark.ts";
import { defineNetwork } from "./definitions/network.ts";
import { defineNode } from "./definitions/node.ts";
import { definePolicy } from "./definitions/policy.ts";
import { defineProcesses } from "./definitions/processes.ts";
import { defineRecover } from "./definitions/recover.ts";
import { defineRender } from "./definitions/render.ts";
import { defineServers, serverSubcommands } from "./definitions/servers.ts";
import { defineService } from "./definitions/service.ts";
import { defineSetup } from "./definitions/setup.ts";
import { defineSnapshot } from "./definitions/snapshot.ts";
import { defineStatus } from "./definitions/status.ts";
import { defineToken } from "./definitions/token.ts";
import { defineTrace } from "./definitions/trace.ts";
import { defineVersion } from "./definitions/version.ts";
import { defineWait } from "./definitions/wait.ts";
import { defineWatch } from "./definitions/watch.ts";
import { exitStatusOf, reportError } from "./exit.ts";

/** In the order of the help text. */
const definitions: readonly ((program: Command) => void)[] = [
  defineSetup,
  defineProcesses,
  defineServers,
  defineStatus,
  defineDoctor,
  defineDeclaration,
  defineWait,
  defineNetwork,
  definePolicy,
  defineBgp,
  defineLink,
  defineExport,
  defineIpam,
  defineNode,
  defineToken,
  defineAcl,
  defineCa,
  defineRecover,
  defineSnapshot,
  defineKv,
  defineService,
  defineCheck,
  defineRender,
  defineEvent,
  defineWatch,
  defineLock,
  defineDns,
  defineTrace,
  defineFlows,
  defineCni,
  defineNetavark,
  defineDocker,
  defineKubernetes,
  defineVersion,
];

/** Commands whose definition is not named after them. */
const sharedDefinitions: readonly (readonly [readonly string[], typeof definitions])[] = [
  [
    [...roles, "reload", "down"],
    [defineProcesses, defineServers],
  ],
  [["init", "join"], [defineSetup]],
  [["plan", "apply", "set"], [defineDeclaration]],
  [["explain"], [defineDns]],
];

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
Exit status: 0 success, 1 failure, 2 wrong usage, 3 Heddle cannot be reached, 4 not found.`;

/** Returns every command with its options; nothing runs yet. Subcommands inherit the settings of the program. */
export function createProgram(commands = definitions): Command {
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

/**
 * Returns a program with only the command `first`, for example that of `defineKv` for `kv`; for any other word, all commands.
 * Defining all of them takes longer than most commands run, and a process would keep them in memory.
 */
export function createProgramFor(first: string): Command {
  const shared = sharedDefinitions.find(([commands]) => commands.includes(first))?.[1];
  const program = createProgram(
    shared ?? definitions.filter(({ name }) => name.toLowerCase() === `define${first}`),
  );
  return program.commands.some((command) => command.name() === first) ? program : createProgram();
}

/** Runs the command line of this process and sets its exit status. */
export async function runProgram(): Promise<void> {
  cleanVariables();
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    // The reader may close the pipe early, as `head` does. Every command's output is finite, so there is nothing to stop.
    if (error.code !== "EPIPE") throw error;
  });
  try {
    const [first = "", second = ""] = process.argv.slice(2);
    const program = createProgramFor(first);
    // For other commands, `--version` may also follow the command.
    program.enablePositionalOptions(
      ["watch", "lock"].includes(first) || (first === "server" && serverSubcommands.includes(second)),
    );
    await program.parseAsync();
  } catch (error) {
    if (error instanceof CommanderError) process.exitCode = error.exitCode === 0 ? 0 : 2;
    else {
      reportError(error, process.argv.includes("--json"));
      process.exitCode = exitStatusOf(error);
    }
  }
}

/** Removes the carriage return or byte-order mark that environment files saved on Windows leave on their values. */
function cleanVariables(): void {
  for (const [name, value = ""] of Object.entries(process.env))
    if (/^(?:HEDDLE|CONSUL)_/.test(name)) process.env[name] = withoutMark(value).trim();
}
