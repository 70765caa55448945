/**
 * The command line. Each command has a definition in `definitions/` and a module in `commands/`. The module is loaded only when
 * the command runs, so that `heddle kv get` does not load the daemon.
 */

import { type Command, Help } from "commander";
import { defineAcl } from "./definitions/acl.ts";
import { defineBgp } from "./definitions/bgp.ts";
import { defineCa } from "./definitions/ca.ts";
import { defineCheck } from "./definitions/check.ts";
import { defineCni } from "./definitions/cni.ts";
import { defineConsul } from "./definitions/consul.ts";
import { defineDeclaration } from "./definitions/declaration.ts";
import { defineDns } from "./definitions/dns.ts";
import { defineDocker } from "./definitions/docker.ts";
import { defineDoctor } from "./definitions/doctor.ts";
import { defineEncryption } from "./definitions/encryption.ts";
import { defineEvent } from "./definitions/event.ts";
import { defineFlows } from "./definitions/flows.ts";
import { defineForget } from "./definitions/forget.ts";
import { helpLayout } from "./definitions/help.ts";
import { defineIpam } from "./definitions/ipam.ts";
import { defineKubernetes } from "./definitions/kubernetes.ts";
import { defineKv } from "./definitions/kv.ts";
import { defineLease } from "./definitions/lease.ts";
import { defineExport, defineLink } from "./definitions/link.ts";
import { defineLock } from "./definitions/lock.ts";
import { defineNetavark } from "./definitions/netavark.ts";
import { defineNetwork } from "./definitions/network.ts";
import { defineNode } from "./definitions/node.ts";
import { definePeer } from "./definitions/peer.ts";
import { definePolicy } from "./definitions/policy.ts";
import { defineRecover } from "./definitions/recover.ts";
import { defineRender } from "./definitions/render.ts";
import { defineRoute } from "./definitions/route.ts";
import { defineService } from "./definitions/service.ts";
import { defineSetup } from "./definitions/setup.ts";
import { defineSnapshot } from "./definitions/snapshot.ts";
import { defineStatus } from "./definitions/status.ts";
import { defineTenant } from "./definitions/tenant.ts";
import { defineToken } from "./definitions/token.ts";
import { defineTrace } from "./definitions/trace.ts";
import { defineUpgrade } from "./definitions/upgrade.ts";
import { defineVersion } from "./definitions/version.ts";
import { defineWait } from "./definitions/wait.ts";
import { defineWatch } from "./definitions/watch.ts";
import { type Definition, processCommands, processDefinitions, programWith } from "./root-command.ts";

/** Stands before the list of all commands, and fits the first screen of 80 columns and 25 lines. */
export const firstSteps = `Set up a fabric, as root:
  heddle init          # on the first machine; prints the line for the others
  heddle join TOKEN    # on every other machine
  heddle up            # or only try Heddle, in this terminal

Connect containers:
  heddle network create shop --docker    # once, for Docker on all hosts
  docker run -d --network shop --dns 169.254.1.1 -l heddle.service=web nginx
  heddle cni install   # instead, for podman, containerd and Nomad

See what happens, also at http://127.0.0.1:8500/ui/:
  heddle service ls           # the services and their health
  heddle status --fabric      # each problem of the fabric, with its fix
  heddle doctor               # firewalls and other obstacles on this host
  heddle trace web1 db1:5432  # where a connection breaks

All commands follow. Add --help to one to see its options and examples.
`;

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

Examples:
  heddle up                      # run a fabric in this terminal
  heddle dns web.service.consul  # look up a name
  heddle kv put app/color blue   # write a key

Commands read their ACL token from HEDDLE_TOKEN.
Exit status: 0 success, 1 failure, 2 wrong usage, 3 Heddle cannot be reached, 4 not found, 5 copied machine.`;

/** In the order of the help text, by heading. */
const groups: Readonly<Record<string, readonly Definition[]>> = {
  "Set up and run:": [defineSetup, ...processDefinitions, defineConsul],
  "Find problems:": [defineStatus, defineDoctor, defineTrace, defineFlows, defineDns],
  "Networks and policies:": [
    defineNetwork,
    definePolicy,
    defineEncryption,
    defineIpam,
    definePeer,
    defineRoute,
    defineBgp,
  ],
  "Services and keys:": [
    defineService,
    defineCheck,
    defineKv,
    defineRender,
    defineWatch,
    defineLock,
    defineEvent,
  ],
  "Declarations:": [defineDeclaration, defineWait],
  "Machines and access:": [
    defineNode,
    defineForget,
    defineLease,
    defineTenant,
    defineToken,
    defineAcl,
    defineCa,
  ],
  "Backup, recovery and upgrade:": [defineSnapshot, defineRecover, defineUpgrade],
  "Other datacenters:": [defineLink, defineExport],
  "Container runtimes:": [defineDocker, defineCni, defineNetavark, defineKubernetes],
  "Other commands:": [defineVersion, (program) => program.helpCommand(true)],
};
const definitions = Object.values(groups).flat();

/** Commands whose definition is not named after them. */
const sharedDefinitions: readonly (readonly [readonly string[], readonly Definition[]])[] = [
  [processCommands, processDefinitions],
  [["init", "join"], [defineSetup]],
  [["plan", "apply", "set"], [defineDeclaration]],
  [["explain"], [defineDns]],
];

/** Returns every command with its options; nothing runs yet. */
export function createProgram(): Command {
  const root = programWith(
    Object.entries(groups).flatMap(([heading, group]): Definition[] => [
      (program) => program.commandsGroup(heading),
      ...group,
    ]),
  );
  // The subcommands have already inherited the plain layout.
  return root.addHelpText("after", epilog).configureHelp({
    ...helpLayout,
    formatHelp: (command, help) =>
      Help.prototype.formatHelp.call(help, command, help).replace(/^(?=Options:)/m, `${firstSteps}\n`),
  });
}

/**
 * Returns a program with only the command `first`, for example that of `defineKv` for `kv`; for any other word, all commands.
 * Defining all of them takes longer than most commands run.
 */
export function createProgramFor(first: string): Command {
  const shared = sharedDefinitions.find(([commands]) => commands.includes(first))?.[1];
  const program = programWith(
    shared ?? definitions.filter(({ name }) => name.toLowerCase() === `define${first}`),
  );
  return program.commands.some((command) => command.name() === first) ? program : createProgram();
}
