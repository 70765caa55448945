/**
 * Options that several commands share, and the settings of every command. A definition lists the options of its command.
 * It loads the command's code only when the command runs.
 */

import { type Command, Option } from "commander";
import { FabricError } from "../../base/errors/index.ts";
import { connectionHeading } from "./help.ts";

/** Options of every command that talks to a running Heddle. */
export function remote(command: Command): Command {
  return command
    .option("--json", "print JSON")
    .optionsGroup(connectionHeading)
    .addOption(runDirOption("directory of the local sockets"))
    .addOption(
      new Option(
        "--http <url>",
        "API address to use instead of the local socket, for example https://192.0.2.10:8501 or unix:PATH",
      ).env("HEDDLE_HTTP"),
    )
    .addOption(
      new Option("--ca-file <file>", "CA certificates (PEM) that verify the server's certificate").env(
        "CONSUL_CACERT",
      ),
    )
    .addOption(
      new Option("--client-cert <file>", "client certificate for HTTPS (PEM)").env("CONSUL_CLIENT_CERT"),
    )
    .addOption(
      new Option("--client-key <file>", "private key of the client certificate (PEM)").env(
        "CONSUL_CLIENT_KEY",
      ),
    )
    .addOption(
      new Option("--tls-server-name <name>", "host name expected in the server's certificate").env(
        "CONSUL_TLS_SERVER_NAME",
      ),
    )
    .optionsGroup("Options:");
}

/**
 * Options of every command that runs a process, or works on its files. The second kind accepts `--log-level` and
 * `--datacenter` without using them, so its help omits them.
 */
export function running(command: Command, { isProcess = false } = {}): Command {
  const datacenter = new Option("--datacenter <name>", "name of this datacenter, a DNS label").default("dc1");
  return command
    .addOption(runDirOption("directory of the sockets and the PID file"))
    .addOption(dataDirOption())
    .addOption(logLevelOption().hideHelp(!isProcess))
    .addOption(datacenter.hideHelp(!isProcess))
    .option("--json", "print JSON");
}

/** Options of every command that reads the configuration file. `use` says which keys of the file the command reads. */
export function configurable(
  command: Command,
  use = "only its directories and store settings are used",
): Command {
  return command.addOption(
    new Option(
      "--config <file>",
      `configuration file; ${use} (default: /etc/heddle/heddle.yaml, if it exists)`,
    ).env("HEDDLE_CONFIG"),
  );
}

/** Options of every command that can delete or replace what its arguments do not name; it calls `confirm`. */
export function asksFirst(command: Command): Command {
  return command
    .option("--dry-run", "print the changes without making them")
    .option("--yes", "do not ask before deleting or replacing what the arguments do not name");
}

/** Options of every command that opens a store. */
export function stored(command: Command): Command {
  return command
    .option(
      "--store <engine>",
      "database with the fabric's state: sqlite:PATH, etcd:URL[,URL], consul:URL[,URL] or memory (default for a server: SQLite in the data directory)",
    )
    .option("--store-prefix <name/>", "prefix of this fabric's keys in etcd or Consul", "heddle/")
    .option(
      "--store-ca <file>",
      "CA certificates (PEM) that verify the store's certificate (default: the system's)",
    )
    .option("--store-cert <file>", "client certificate for the store (PEM); needs --store-key")
    .option("--store-key <file>", "private key of --store-cert (PEM)")
    .option("--store-user <name>", "user name for the store")
    .option("--store-secret <file>", "file with the password of --store-user, or with the token for Consul");
}

/** Options of every process that listens. */
export const besideConsul = [
  "--beside-consul [address]",
  "prepare a move from the Consul agent of this host: follow its settings, and use spare ports; reads CONSUL_HTTP_TOKEN (default: CONSUL_HTTP_ADDR, or 127.0.0.1:8500)",
] as const;

export function listening(command: Command): Command {
  return configurable(running(command, { isProcess: true }), "its keys are the names of these options")
    .addOption(logFormatOption())
    .option(
      "--insecure",
      "turn off TLS between agents and servers, and allow plain HTTP on addresses other than loopback",
    )
    .option(
      "--http-host <name...>",
      "names to accept in the Host header, besides IP addresses, localhost and the node's name; any accepts all (default: no further names on loopback, any elsewhere)",
    )
    .option(
      "--consul-namespace <name>",
      "namespace of Consul Enterprise that counts as default, for clients that always send it; every other one is refused",
    )
    .option(
      "--dns-domain <domain...>",
      "further DNS domains with the same names as consul, like Consul's domain and alt_domain; reverse lookups return the first; use the same on all machines",
    )
    .option(...besideConsul)
    .option("--https <host:port>", "also serve HTTPS on this address, for example 0.0.0.0:8501")
    .option(
      "--https-cert <file>",
      "certificate for HTTPS (PEM; default: one signed by the fabric's certificate authority)",
    )
    .option("--https-key <file>", "private key of --https-cert (PEM)")
    .option(
      "--https-client-ca <file>",
      "require client certificates signed by one of these CA certificates (PEM)",
    );
}

export const publicAddress = [
  "--public-address <ip[:port]>",
  "address at which other sites reach this machine; the port is that of WireGuard (default port: that of --wireguard-port, or 51872)",
] as const;

export function agentOptions(command: Command): Command {
  return listening(command)
    .option("--node <name>", "name of this node (default: the host name at the first start)")
    .option(
      "--node-meta <key=value...>",
      "metadata of this node, for example rack=7; API clients can filter by it with `?node-meta=`",
    )
    .option(
      "--advertise <ip>",
      "address of this host at which other nodes reach it (default: that of the interface with the default route)",
    )
    .option(
      "--zone <name>",
      "location of this node, such as its site or rack; for services with heddle-prefer: zone, BGP peers, and sorting by proximity",
      "default",
    )
    .option("--http <host:port>", "listen address for the HTTP API", "127.0.0.1:8500")
    .option(
      "--plain-http <host:port...>",
      "also serve the API without TLS on these addresses, for example 0.0.0.0:8500; needs ACLs that deny, and sends tokens in the clear",
    )
    .option(
      "--plain-http-agent-token",
      "give the agent's default token also to the requests that containers and other machines send without one, by --plain-http or --https, as Consul does",
    )
    .option(
      "--dns <host:port...>",
      "listen addresses for DNS queries of the host; 0.0.0.0 and [::] stand for all its addresses; containers use 169.254.1.1:53",
      ["127.0.0.1:8600"],
    )
    .option(
      "--upstream <server...>",
      "resolvers for names outside Heddle: IP, IP:PORT or tls://IP#NAME (default: those in /etc/resolv.conf)",
    )
    .option(
      "--forward <zone=servers...>",
      "resolvers for the names of one DNS domain, for example corp.example=10.0.0.1,10.0.0.2",
    )
    .option(
      "--dns-service-ttl <service=duration...>",
      "TTL of a service's DNS answers, for example web=30s; a name that ends with * is a prefix (default: 0s)",
    )
    .option(
      "--dns-node-ttl <duration>",
      "TTL of the DNS answers for nodes, containers and addresses (default: 0s)",
    )
    .option("--dns-tls-cert <file>", "certificate for DNS over TLS (PEM)")
    .option("--dns-tls-key <file>", "private key of --dns-tls-cert (PEM)")
    .option("--dns-tls-port <port>", "port for DNS over TLS", "853")
    .option(
      "--naming <scheme...>",
      "also answer the DNS names of skydns (domain skydns.local) or mesos (domain mesos); SCHEME=DOMAIN sets another domain",
    )
    .option(
      "--stub-zones",
      "with --naming skydns: forward DNS zones to the servers in SkyDNS's keys below dns/stub",
    )
    .option(
      "--panic-threshold <share>",
      "if less than this share (0 to 1) of a service's instances is healthy, DNS also returns the unhealthy ones; 0: never",
      "0",
    )
    .option(
      "--subset <count>",
      "maximum number of service instances per DNS answer; a client keeps getting the same ones; 0: no limit",
      "0",
    )
    .option(
      "--flap-damping",
      "leave instances whose health changes often out of DNS answers, until they are stable (RFC 2439)",
    )
    .option("--vxlan-port <port>", "UDP port for VXLAN", "4789")
    .addOption(
      new Option(
        "--fast-path",
        "speed up established connections with a BPF cache; needs Linux 6.6 or later, and relaxes the host's TCP connection tracking",
      ).env("HEDDLE_FAST_PATH"),
    )
    .option("--no-fast-path", "keep the fast path off, even if the configuration file turns it on")
    .option(
      "--fast-path-harmless <rule...>",
      "firewall rules that cached packets may skip although the fast path does not know them; `heddle doctor` prints their names",
    )
    .hook("preAction", readFastPathVariable)
    .option(...publicAddress)
    .option("--relay", "forward WireGuard traffic between nodes that cannot reach each other")
    .option(
      "--wireguard-port <port>",
      "UDP port for WireGuard (default: that of --public-address; 51872 for a relay; otherwise 51873)",
    )
    .option("--peer-port <port>", "UDP port for WireGuard peers, while this node is their gateway", "51874")
    .option("--wireguard-go", "run wireguard-go if the kernel has no WireGuard; it is much slower")
    .option(
      "--wireguard-key-lifetime <duration>",
      "age at which this node replaces its WireGuard key",
      "168h",
    )
    .option(
      "--acl-token-file <file>",
      "file with the agent's default ACL token, used for this host's requests without a token, and for DNS",
    )
    .option("--acl-dns-token-file <file>", "file with an ACL token that the agent uses only for DNS")
    .option(
      "--enable-local-scripts",
      "allow health checks that run a command, but only those of definition files",
    )
    .option(
      "--enable-scripts",
      "allow health checks that run a command, also those of API clients and container labels, which then control this host",
    )
    .option(
      "--script-user <user>",
      "name or number of the user who runs the commands of health checks (default: the owner of --services-dir, or else root)",
    )
    .addOption(
      new Option(
        "--container-checks <targets>",
        "what the checks in a container's labels may connect to: its own addresses and published ports, or anything that this host reaches",
      )
        .choices(["own", "any"])
        .default("own"),
    )
    .option(
      "--services-dir <dir>",
      "directory with definition files of services and checks (*.json, *.hcl)",
      "/etc/heddle/services",
    )
    .option(
      "--docker <socket>",
      "socket of the Docker Engine whose containers get DNS names and are registered as services",
      "/run/docker.sock",
    )
    .option("--no-docker", "do not register containers of a Docker Engine")
    .addOption(
      new Option(
        "--docker-tags <proxy>",
        "register containers that have this proxy's labels as services, with the labels as tags",
      ).choices(["traefik"]),
    )
    .option(
      "--registrator-variables",
      "also register containers by the variables of Registrator that they were started with, such as SERVICE_NAME",
    )
    .option(
      "--docker-plugin-dir <dir>",
      "directory in which Docker Engines look for heddle.sock (default: /run/docker/plugins, if the host has an engine)",
    )
    .option(
      "--docker-grace <seconds>",
      "time after which Heddle cleans up Docker networks and container interfaces that Docker no longer lists",
      "30",
    );
}

/** The verbs of Consul's command line. */
const aliases: Readonly<Record<string, readonly string[]>> = { ls: ["list"], show: ["read"], rm: ["delete"] };

/** Adds a command to `parent`. The examples, complete command lines that can be copied, end its help text. */
export function define(
  parent: Command,
  name: string,
  description: string,
  ...examples: readonly string[]
): Command {
  const title = examples.length === 1 ? "Example" : "Examples";
  return parent
    .command(name)
    .aliases(aliases[name] ?? [])
    .description(description)
    .addHelpText("after", `\n${title}:\n${examples.map((line) => `  ${line}`).join("\n")}`);
}

/** Commander sets a switch for every value of its variable, even for `false`. */
function readFastPathVariable(command: Command): void {
  if (command.getOptionValueSource("fastPath") !== "env") return;
  const value = process.env["HEDDLE_FAST_PATH"] ?? "";
  if (!/^(true|1|false|0|)$/.test(value))
    throw new FabricError("CLI_USAGE", "read HEDDLE_FAST_PATH: unknown value; use true or false");
  command.setOptionValueWithSource("fastPath", value === "true" || value === "1", "env");
}

export function runDirOption(description: string): Option {
  return new Option("--run-dir <dir>", description).default("/run/heddle").env("HEDDLE_RUN_DIR");
}

export function dataDirOption(): Option {
  return new Option(
    "--data-dir <dir>",
    "directory of persistent data: a server's SQLite store, and a node's identity and addresses",
  )
    .default("/var/lib/heddle")
    .env("HEDDLE_DATA_DIR");
}

export function logLevelOption(): Option {
  return new Option("--log-level <level>", "lowest level that is logged to standard error")
    .choices(["debug", "info", "warn", "error"])
    .default("info");
}

export function logFormatOption(): Option {
  return new Option(
    "--log-format <format>",
    "format of the log; text marks each line with its priority for journald (default: json, but text on a terminal and in new package installations)",
  )
    .choices(["json", "text"])
    .env("HEDDLE_LOG_FORMAT");
}

/** For commands that only read keys or the catalog. */
export function staleOption(): Option {
  return new Option(
    "--stale",
    "accept data that may be outdated, so that the command works even if the server cannot reach its store",
  );
}
