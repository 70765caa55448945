/** `heddle --help`: the first steps and the commands of daily work, in at most 80 lines. It only names the other commands. */
import type { Command, Help } from "commander";

/** Stands before the list of commands, and fits the first screen of 80 columns and 25 lines. */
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

export const epilog = `
Terms:
${definitionList(terms)}

Examples:
  heddle up                      # run a fabric in this terminal
  heddle dns web.service.consul  # look up a name
  heddle kv put app/color blue   # write a key

Commands read their ACL token from HEDDLE_TOKEN.
Exit status: 0 success, 1 failure, 2 wrong usage, 3 Heddle cannot be reached, 4 not found, 5 copied machine.`;

/** Summaries of one line, by heading. A command's own help has its whole description. */
export const dailyCommands: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "Set up and run:": {
    init: "set up this machine as the first one of a new fabric",
    join: "set up this machine as another node or server",
    up: "run a server and an agent in one process",
    down: "stop Heddle on this host; containers stay connected",
  },
  "Networks and services:": {
    network: "manage networks and their address pools",
    policy: "manage network policies, the firewall rules for containers",
    service: "show and change registered services",
    kv: "read and write the key/value store",
    plan: "show what `heddle apply` would change",
    apply: "make the fabric match a declaration file",
  },
  "Find problems:": {
    status: "show the state of this node, or of the whole fabric",
    doctor: "find problems on this host, with a fix for each",
    trace: "find out where a connection between two containers breaks",
    flows: "list allowed and refused connections of all nodes",
    dns: "query this node's DNS server",
  },
  "Machines, teams and backups:": {
    node: "manage the nodes of the fabric",
    token: "manage the tokens with which machines join",
    tenant: "manage the teams that share the fabric",
    snapshot: "back up and restore the fabric's data",
    upgrade: "finish an upgrade after all hosts have the new release",
  },
};

/** Only Heddle's own pods run it. */
const internalCommand = "kubernetes";
const columns = 80;

export function firstHelp(program: Command, help: Help): string {
  const daily = Object.values(dailyCommands).flatMap((group) => Object.keys(group));
  const others = program.commands
    .map((command) => command.name())
    .filter((name) => !daily.includes(name) && name !== internalCommand);
  return [
    `Usage: ${help.commandUsage(program)}\n`,
    `${help.commandDescription(program)}\n`,
    firstSteps,
    ...Object.entries(dailyCommands).map(([heading, group]) => `${heading}\n${definitionList(group)}\n`),
    "Other commands:",
    `${help.boxWrap(others.toSorted().join(", "), columns - 2).replace(/^/gm, "  ")}\n`,
    "`heddle COMMAND --help` shows a command's options and examples, and",
    "`man heddle` describes all commands. `heddle --version` prints the version.\n",
  ].join("\n");
}

function definitionList(meanings: Readonly<Record<string, string>>): string {
  return Object.entries(meanings)
    .map(([word, meaning]) => `  ${word.padEnd(12)}${meaning}`)
    .join("\n");
}
