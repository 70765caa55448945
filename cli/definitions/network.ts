/** `heddle network`. */
import { type Command, Option } from "commander";
import { backendNames, knownBackends } from "../../overlay/index.ts";
import { define, remote } from "./options.ts";

const backends = backendNames.map((name) => `${name}: ${knownBackends[name].summary}`);

export function defineNetwork(program: Command): void {
  const network = define(
    program,
    "network",
    "manage networks and their address pools",
    "heddle network create shop --pool 10.20.0.0/16",
    "heddle network ls",
  );
  remote(
    define(
      network,
      "create",
      "create a network",
      "heddle network create shop --pool 10.20.0.0/16",
      "heddle network create shop --pool 10.20.0.0/16 fd00:20::/48 --policy open",
      "heddle network create shop --pool 10.20.0.0/16 --advertise",
      "heddle network create vault --pool 10.21.0.0/16 --encrypt",
      "heddle network create lab --pool 10.22.0.0/16 --policy open --label stage=dev",
    ),
  )
    .argument("<name>", "name of the network")
    .requiredOption("--pool <cidr...>", "address pools (IPv4, IPv6 or both)")
    .addOption(
      new Option(
        "--backend <name>",
        `transport between nodes (default: auto; vxlan for an internal network): ${backends.join("; ")}`,
      ).choices(backendNames),
    )
    .option("--encrypt", "encrypt traffic between nodes with WireGuard; the same as --backend wireguard")
    .option("--block-prefix <length...>", "prefix length of the blocks assigned to nodes, one per pool")
    .option(
      "--mtu <bytes>",
      "MTU of the containers' interfaces (default: the maximum that the underlay allows)",
    )
    .option("--no-masquerade", "keep the container's source address in traffic that leaves the fabric")
    .addOption(
      new Option(
        "--policy <name>",
        "allowed peers of its containers: isolated: each other and the outside; open: also other open networks; internal: only each other",
      )
        .choices(["isolated", "open", "internal"])
        .default("isolated"),
    )
    .option("--advertise", "announce its addresses to BGP peers, see `heddle bgp peer`")
    .option("--label <key=value...>", "labels that the namespaceSelector of a policy selects")
    .action(async (name, options) => (await import("../commands/network.ts")).create(name, options));
  remote(
    define(
      network,
      "update",
      "add pools to a network, or change its labels",
      "heddle network update shop --pool 10.30.0.0/16",
      "heddle network update shop --label stage=prod --remove-label team",
    ),
  )
    .argument("<name>", "name of the network")
    .option("--pool <cidr...>", "address pools to add; running containers keep their addresses")
    .option("--block-prefix <length...>", "prefix length of the blocks assigned to nodes, one per added pool")
    .option("--label <key=value...>", "labels to add or replace")
    .option("--remove-label <key...>", "labels to remove")
    .option("--force", "add a pool although it overlaps an address or route of this host")
    .action(async (name, options) => (await import("../commands/network.ts")).update(name, options));
  remote(define(network, "ls", "list networks", "heddle network ls")).action(async (options) =>
    (await import("../commands/network.ts")).list(options),
  );
  remote(
    define(
      network,
      "show",
      "show a network with its pools, policies, nodes and containers",
      "heddle network show default",
    ),
  )
    .argument("<name>", "name of the network")
    .action(async (name, options) => (await import("../commands/network-show.ts")).show(name, options));
  remote(define(network, "rm", "delete an unused network", "heddle network rm shop"))
    .argument("<name>", "name of the network")
    .option(
      "--force",
      "delete the network although nodes hold addresses of it; confirms that no container uses them",
    )
    .action(async (name, options) => (await import("../commands/network.ts")).remove(name, options));
}
