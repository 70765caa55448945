/** `heddle up | server | agent | reload | down`. */
import { type Command, Option } from "commander";
import { logsToJournal } from "../../base/files/index.ts";
import type { Role } from "../../daemon/index.ts";
import { backendNames } from "../../overlay/index.ts";
import { configured } from "../config/configured.ts";
import type { AgentFlags, ProcessFlags, ServerFlags } from "../options.ts";
import {
  agentOptions,
  configurable,
  define,
  listening,
  publicAddress,
  runDirOption,
  running,
  stored,
} from "./options.ts";

const aclPolicy = [
  "--acl <policy>",
  "access control for the API: allow or deny decides requests that no rule matches, and off turns it off (default: as the fabric has it; in a new one off, but deny in a pod of Kubernetes)",
] as const;
const aclInitialToken = [
  "--acl-initial-token-file <file>",
  "file with the secret of the first ACL token, instead of `heddle acl bootstrap`",
] as const;
const serviceRange = [
  "--service-range <cidr...>",
  "ranges for the virtual addresses of services, at most one each for IPv4 and IPv6; a change needs the same value on every server (default: unused ranges)",
] as const;
const publicRange = [
  "--public-range <range...>",
  "addresses at which outside clients reach services: CIDR, FIRST-LAST or none; a change needs the same value on every server (default: keep the current ranges)",
] as const;
const defaultPool = [
  "--default-pool <cidr...>",
  "address pools of the network `default`, which a new fabric creates; none creates no network (default: ranges that this host does not use)",
] as const;
const podPool = [
  "--pod-pool <cidr...>",
  "address pools of the network `pods` for Kubernetes; creates that network, or adds pools to it",
] as const;
const podBackend = () =>
  new Option(
    "--pod-backend <name>",
    "transport between nodes for the network `pods`; needs --pod-pool (default: auto)",
  ).choices(backendNames);
const clusters = [
  "--kubernetes <cluster...>",
  "Kubernetes clusters of this fabric, each as NAME=KUBECONFIG; NAME alone if this process runs in a pod of the cluster",
] as const;
const noDefaultLoadBalancer = [
  "--no-default-load-balancer",
  "give public addresses only to Kubernetes Services with the loadBalancerClass heddle.io/public",
] as const;
const agentAccount = [
  "--kubernetes-account <account...>",
  "ServiceAccount of the agents, as NAMESPACE/NAME or CLUSTER=NAMESPACE/NAME; nodes join with its tokens (default: kube-system/heddle-agent)",
] as const;

const fabricServers = [
  "--server <host:port...>",
  "servers of the fabric that this server joins; needs a --join-token that admits a server",
] as const;
const serverToken = () =>
  new Option(
    "--join-token <token>",
    "token for the first start of a further server, printed by `heddle token create --role server`, or @FILE",
  ).env("HEDDLE_JOIN_TOKEN");

const grpcAdvertise = [
  "--grpc-advertise <host:port>",
  "address of this server that agents learn, for example that of a load balancer (default: that of --grpc; for a wildcard, that of the interface with the default route)",
] as const;

/** Flags on the command line are meant for this process. The same keys in a file may be meant for an agent. */
function asksToJoin(command: Command): boolean {
  return ["server", "joinToken"].some((name) => command.getOptionValueSource(name) === "cli");
}

export function defineProcesses(program: Command): void {
  agentOptions(
    define(
      program,
      "up",
      "run a server and an agent in one process, with a built-in SQLite store",
      "heddle up",
      "heddle up --grpc 0.0.0.0:8502 --default-pool 10.72.0.0/16",
      "heddle up --grpc 0.0.0.0:8502 --server 192.0.2.10:8502 --join-token @server.token",
    ),
  )
    .option(...aclPolicy)
    .option(...aclInitialToken)
    .option(...clusters)
    .option(...agentAccount)
    .option(...noDefaultLoadBalancer)
    .option("--no-kubernetes-node", "do not treat this host as a node of the first cluster in --kubernetes")
    .option("--grpc <host:port>", "listen address for agents on other hosts (default: none)")
    .option(...grpcAdvertise)
    .option(...fabricServers)
    .addOption(serverToken())
    .option(...defaultPool)
    .option(...podPool)
    .addOption(podBackend())
    .option(...serviceRange)
    .option(...publicRange)
    .action((_, command) =>
      withAgent(command, async (flags, reread) =>
        (await import("../commands/run.ts")).up(
          flags,
          reread,
          asksToJoin(command),
          command.getOptionValue("config"),
        ),
      ),
    );
  stored(
    listening(
      define(
        program,
        "server",
        "run a server, which keeps the state of the fabric and serves agents",
        "heddle server --grpc 0.0.0.0:8502",
        "heddle server --grpc 0.0.0.0:8502 --server 192.0.2.10:8502 --join-token @server.token",
        "heddle server --store etcd:https://192.0.2.10:2379 --store-ca ca.pem --grpc 0.0.0.0:8502",
      ),
    ),
  )
    .option(...aclPolicy)
    .option(...aclInitialToken)
    .option(...clusters)
    .option(...agentAccount)
    .option(...noDefaultLoadBalancer)
    .option("--grpc <host:port>", "listen address for agents", "127.0.0.1:8502")
    .option(...fabricServers)
    .addOption(serverToken())
    .option(...grpcAdvertise)
    .option(...publicAddress)
    .option(...defaultPool)
    .option(...podPool)
    .addOption(podBackend())
    .option(...serviceRange)
    .option(...publicRange)
    .option(
      "--naming <scheme...>",
      "DNS naming schemes, as for the agent; on a server, mesos or mesos=DOMAIN turns on the HTTP API of Mesos-DNS",
    )
    .option("--http <host:port>", "listen address for the HTTP API", "127.0.0.1:8500")
    .option(
      "--server-http <host:port>",
      "replaces --http, for a configuration file that the server shares with an agent",
    )
    .option(
      "--server-https <host:port>",
      "replaces --https, for a configuration file that the server shares with an agent",
    )
    .action((_, command) =>
      asProcess<ServerFlags>(command, async (flags, reread) =>
        (await import("../commands/run.ts")).server(flags, reread, asksToJoin(command)),
      ),
    );
  agentOptions(
    define(
      program,
      "agent",
      "run the agent, which connects this host's containers, checks their health and answers DNS queries",
      "heddle agent --server 192.0.2.10:8502 --join-token @/etc/heddle/join-token",
    ),
  )
    .option(
      "--server <host:port...>",
      "servers to connect to, in order of preference; the agent learns the other servers from them; required",
    )
    .option("--no-learn-servers", "use only the addresses of --server, for example behind a load balancer")
    .addOption(
      new Option(
        "--join-token <token>",
        "token for the first join, printed by `heddle token create`, or @FILE",
      ).env("HEDDLE_JOIN_TOKEN"),
    )
    .option(
      "--kubernetes <cluster...>",
      "Kubernetes cluster of this node, as NAME=KUBECONFIG, or NAME alone in a pod; --node must be the node's name in Kubernetes",
    )
    .option(
      "--kubernetes-join-token <file>",
      "file with a ServiceAccount token (audience: heddle) that the node uses to join, instead of --join-token",
      "/var/run/secrets/heddle/token",
    )
    .action((_, command) =>
      withAgent(command, async (flags, reread) => (await import("../commands/run.ts")).agent(flags, reread)),
    );
  define(
    program,
    "reload",
    "make Heddle on this host read its configuration again; fails if the configuration is invalid",
    "heddle reload",
  )
    .option("--pid <pid>", "reload only this process, as the systemd units do")
    .addOption(runDirOption("directory of the sockets and the PID file"))
    .option("--json", "print JSON")
    .action(async (options) => (await import("../commands/reload.ts")).reload(options));
  configurable(
    running(
      define(
        program,
        "down",
        "stop Heddle on this host; containers stay connected, unless you add --purge",
        "heddle down",
        "heddle down --purge --dry-run",
      ),
    ),
    "only its run-dir and data-dir are used",
  )
    .option(
      "--purge",
      "also remove Heddle's interfaces, routes and rules, which disconnects the containers, and this node's record of addresses and services; the store stays",
    )
    .option("--keep-etcd-data", "with --purge: keep etcd's data even if this server has left")
    .addOption(
      new Option(
        "--delete-etcd-data",
        "with --purge: delete this server's copy of the store, unless no other server votes in etcd",
      ).conflicts("keepEtcdData"),
    )
    .option(
      "--force",
      "with --purge: continue even without the agent's journal, or between the switch from Consul and its finish; lets --delete-etcd-data delete the data of a server that still votes",
    )
    .option("--dry-run", "print the changes without making them")
    .option("--yes", "with --purge: do not ask before disconnecting the attached containers")
    .action(async (options) => (await import("../commands/down.ts")).down(options));
}

/** The sockets come first, so that an invalid configuration file closes them too. */
async function withAgent(command: Command, run: Parameters<typeof configured<AgentFlags>>[1]): Promise<void> {
  await (await import("../service-manager.ts")).keepSockets();
  await asProcess(command, run);
}

/** Lets `heddle doctor` find a start under systemd that the settings refuse. The command is named after its role. */
async function asProcess<Flags extends ProcessFlags>(
  command: Command,
  run: Parameters<typeof configured<Flags>>[1],
): Promise<void> {
  let { runDir } = command.opts<ProcessFlags>();
  try {
    await configured<Flags>(command, async (flags, reread) => {
      runDir = flags.runDir;
      const { isInMove, followConsul } = await import("../beside-consul.ts");
      if (!isInMove(flags)) return run(flags, reread);
      const complete = await followConsul(command, flags);
      return run(complete(flags), (use) => reread((now) => use(complete(now))));
    });
  } catch (error) {
    if (logsToJournal())
      (await import("../commands/run-process.ts")).recordRefusal(runDir, command.name() as Role, error);
    throw error;
  }
}

/** Loads the code with which the processes start, so that V8 compiles the functions that loading calls. */
export async function loadProcesses(): Promise<void> {
  await import("../config/config-file.ts");
  await (await import("../commands/run.ts")).loadParts();
}
