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
        "address of the API instead of the local socket, for example https://192.0.2.10:8501 or unix:PATH",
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

/** Options of every command that runs a process. */
export function running(command: Command): Command {
  return command
    .addOption(runDirOption("directory of the sockets and the PID file"))
    .addOption(dataDirOption())
    .addOption(logLevelOption())
    .option("--datacenter <name>", "name of this datacenter", "dc1")
    .option("--json", "print JSON");
}

/** Options of every command that reads the configuration file. The keys of that file are the names of the other options. */
export function configurable(command: Command): Command {
  return command.addOption(
    new Option(
      "--config <file>",
      "configuration file; its keys are the names of these options (default: /etc/heddle/heddle.yaml, if it exists)",
    ).env("HEDDLE_CONFIG"),
  );
}

/** Options of every command that opens a store. */
export function stored(command: Command): Command {
  return command
    .option(
      "--store <engine>",
      "sqlite:PATH, etcd:URL[,URL], consul:URL[,URL] or memory (default for a server: sqlite in the data directory)",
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
export function listening(command: Command): Command {
  return configurable(running(command))
    .addOption(logFormatOption())
    .option("--insecure", "use gRPC without TLS, and allow plain HTTP on addresses other than loopback")
    .option(
      "--http-host <name...>",
      "host names accepted in HTTP requests, besides IP addresses, localhost and the node's name; any: all names (default: any, except on loopback)",
    )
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

export function agentOptions(command: Command): Command {
  return listening(command)
    .option("--node <name>", "name of this node (default: the host name at the first start)")
    .option(
      "--node-meta <key=value...>",
      "metadata of this node, for example rack=7; clients filter by it (`?node-meta=`)",
    )
    .option(
      "--advertise <ip>",
      "underlay address at which other nodes reach this node (default: the address of the default route)",
    )
    .option(
      "--zone <name>",
      "zone of this node, such as its rack; selects BGP peers and breaks ties when DNS sorts by proximity; changes no path",
      "default",
    )
    .option("--http <host:port>", "listen address for HTTP", "127.0.0.1:8500")
    .option("--dns <host:port>", "listen address for DNS", "127.0.0.1:8600")
    .option(
      "--upstream <server...>",
      "resolvers for names outside Heddle: IP, IP:PORT or tls://IP#NAME (default: those in /etc/resolv.conf)",
    )
    .option(
      "--forward <zone=servers...>",
      "resolvers for one zone, for example corp.example=10.0.0.1,10.0.0.2",
    )
    .option("--dns-tls-cert <file>", "certificate for DNS over TLS (PEM)")
    .option("--dns-tls-key <file>", "private key of --dns-tls-cert (PEM)")
    .option("--dns-tls-port <port>", "port for DNS over TLS", "853")
    .option(
      "--naming <scheme...>",
      "additional naming schemes, for example skydns (domain skydns.local) or mesos (domain mesos); NAME=DOMAIN for another domain",
    )
    .addOption(new Option("--dialect <name...>", "former name of --naming").hideHelp())
    .option(
      "--stub-zones",
      "with --naming skydns: forward zones to the servers listed in its keys below dns/stub",
    )
    .option(
      "--panic-threshold <share>",
      "return unhealthy instances too while the healthy share of a service is below this value (0 to 1); 0: never",
      "0",
    )
    .option(
      "--subset <count>",
      "maximum number of instances per answer; each client gets a stable subset; 0: all",
      "0",
    )
    .option("--flap-damping", "leave out instances that change state often, until they are stable (RFC 2439)")
    .option("--vxlan-port <port>", "UDP port for VXLAN", "4789")
    .addOption(
      new Option(
        "--fast-path",
        "forward established flows by a BPF cache; needs Linux 6.6, and relaxes the host's TCP connection tracking",
      ).env("HEDDLE_FAST_PATH"),
    )
    .hook("preAction", readFastPathVariable)
    .option(
      "--public-address <ip[:port]>",
      "address at which nodes of other networks reach this node by WireGuard (UDP; default port: 51872)",
    )
    .option("--relay", "forward WireGuard traffic between nodes that cannot reach each other")
    .option(
      "--wireguard-port <port>",
      "UDP port for WireGuard (default: that of --public-address; 51872 for a relay; otherwise 51873)",
    )
    .option("--wireguard-go", "run wireguard-go if the kernel has no WireGuard; it is much slower")
    .option(
      "--wireguard-key-lifetime <duration>",
      "age at which this node replaces its WireGuard key",
      "168h",
    )
    .option(
      "--acl-token-file <file>",
      "file with the agent's ACL token, used for DNS and for requests without a token",
    )
    .option("--enable-scripts", "allow health checks that run scripts")
    .option(
      "--services-dir <dir>",
      "directory with definition files of services and checks (*.json, *.hcl)",
      "/etc/heddle/services",
    )
    .option(
      "--docker <socket>",
      "register the containers of the Docker Engine at this socket",
      "/run/docker.sock",
    )
    .option("--no-docker", "do not register containers of a Docker Engine")
    .option(
      "--docker-plugin-dir <dir>",
      "directory in which Docker Engines look for heddle.sock (default: /run/docker/plugins, if the host has an engine)",
    )
    .option(
      "--docker-grace <seconds>",
      "time after which Heddle removes networks and endpoints that the engine does not list",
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
  return new Option("--data-dir <dir>", "directory of the store and the journal")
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
    "format of the log; text has the priorities of journald (default: json, but text on a terminal and in new package installations)",
  )
    .choices(["json", "text"])
    .env("HEDDLE_LOG_FORMAT");
}

/** For commands that only read keys or the catalog. */
export function staleOption(): Option {
  return new Option("--stale", "accept data that may be old; works while the server cannot reach its store");
}
