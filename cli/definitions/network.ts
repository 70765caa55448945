/** `heddle network`. */
import { type Command, Option } from "commander";
import { isolations, routedClientSettings } from "../../ipam/index.ts";
import { backendNames, knownBackends } from "../../overlay/index.ts";
import { define, remote } from "./options.ts";

const backends = backendNames.map((name) => `${name}: ${knownBackends[name].summary}`);

const separateHelp =
  "keep the network apart from containers on the hosts' own bridges, such as Docker's; published ports stay open (default)";
const noSeparateHelp = "let containers on those bridges count as their node, which reaches all containers";

export const dockerHelp =
  "keep a Docker network of the same name on every host, also on those that join later";
export const swarmHelp =
  "keep a network of the same name in Docker Swarm, for services, stacks and single containers";
export const ipv6Help = "draw an IPv6 pool too, although --docker, --swarm or --pool is given";
export const denyHelp = "outside ranges that the containers never reach, whatever their policies say";
export const allowHelp = "private ranges of the site that the containers of a tenant may reach";
export const forcePoolHelp = "add a pool although it overlaps an address or route of this host";
export const metadataHelp =
  "let the containers reach the metadata addresses of clouds, which may hand out the host's credentials";

const routedClients = () =>
  new Option(
    "--routed-clients <setting>",
    "access of machines outside of the fabric to the containers' addresses: closed unless BGP announces the network or an option of Docker opens it (auto, the default), closed in any case (closed), or left to the hosts' firewalls (firewall)",
  ).choices(routedClientSettings);

export function defineNetwork(program: Command): void {
  const network = define(
    program,
    "network",
    "manage networks and their address pools",
    "heddle network create shop --docker",
    "heddle network ls",
  );
  remote(
    define(
      network,
      "create",
      "create a network",
      "heddle network create shop --docker",
      "heddle network create shop --swarm",
      "heddle network create shop --pool 10.20.0.0/16",
      "heddle network create shop --pool 10.20.0.0/16 fd00:20::/48 --policy open",
      "heddle network create shop --pool 10.20.0.0/16 --advertise",
      "heddle network create vault --pool 10.21.0.0/16 --encrypt",
      "heddle network create lab --pool 10.22.0.0/16 --policy open --label stage=dev",
      "heddle network create common --policy shared --deny 192.168.0.0/16",
    ),
  )
    .argument("<name>", "name of the network")
    .option(
      "--pool <cidr...>",
      "address pools, of IPv4, IPv6 or both (default: one of each that no node uses; with --docker or --swarm, only one of IPv4)",
    )
    .option("--ipv6", ipv6Help)
    .option("--docker", dockerHelp)
    .option("--swarm", swarmHelp)
    .option(
      "--tenant <name>",
      "create a further network of this tenant; its name is TENANT or begins with TENANT-",
    )
    .addOption(
      new Option(
        "--backend <name>",
        `transport between nodes (default: auto; vxlan for an internal network): ${backends.join("; ")}`,
      ).choices(backendNames),
    )
    .option("--encrypt", "encrypt traffic between nodes with WireGuard; the same as --backend wireguard")
    .option(
      "--block-prefix <length...>",
      "prefix length of the address blocks that nodes take from a pool, one value per pool (default: 26 for IPv4 and 122 for IPv6; longer in small pools)",
    )
    .option(
      "--mtu <bytes>",
      "MTU of the containers' interfaces (default: the maximum that the hosts' network allows)",
    )
    .option("--no-masquerade", "keep the container's source address in traffic that leaves the fabric")
    .addOption(
      new Option(
        "--policy <name>",
        "isolation: containers reach each other and the outside (isolated), also other open networks (open), or only each other (internal); isolated and open networks may connect to a shared one",
      )
        .choices(isolations)
        .default("isolated"),
    )
    .option("--separate", separateHelp)
    .option("--no-separate", noSeparateHelp)
    .addOption(routedClients())
    .option("--deny <cidr...>", denyHelp)
    .option("--allow <cidr...>", allowHelp)
    .option("--allow-metadata", metadataHelp)
    .option("--advertise", "announce the network's addresses to routers by BGP; see `heddle bgp peer`")
    .option(
      "--label <key=value...>",
      "labels of the network; a policy selects networks by them in its namespaceSelector",
    )
    .option("--force", forcePoolHelp)
    .action(async (name, options) => (await import("../commands/network.ts")).create(name, options));
  remote(
    define(
      network,
      "update",
      "add pools to a network, keep it in Docker, change what it reaches outside of the fabric and who reaches it from there, or change its labels",
      "heddle network update shop --pool 10.30.0.0/16",
      "heddle network update shop --docker",
      "heddle network update shop --ipv6",
      "heddle network update shop --no-separate",
      "heddle network update shop --routed-clients firewall",
      "heddle network update shop --deny 192.168.0.0/16 --remove-deny 192.168.7.0/24",
      "heddle network update shop --label stage=prod --remove-label team",
    ),
  )
    .argument("<name>", "name of the network")
    .option("--pool <cidr...>", "address pools to add; running containers keep their addresses")
    .option(
      "--block-prefix <length...>",
      "prefix length of the address blocks that nodes take from a pool, one value per added pool",
    )
    .option("--ipv6", "add a private IPv6 pool, unless the network has IPv6")
    .option("--docker", dockerHelp)
    .option("--no-docker", "remove those Docker networks, each when it has no container left")
    .option("--swarm", swarmHelp)
    .option("--no-swarm", "remove that network from Swarm; refused while a service uses it")
    .option("--separate", separateHelp)
    .option("--no-separate", noSeparateHelp)
    .addOption(routedClients())
    .option("--deny <cidr...>", `${denyHelp}; open connections end`)
    .option("--allow <cidr...>", allowHelp)
    .option("--remove-allow <cidr...>", "allowed ranges to close again; open connections end")
    .option("--remove-deny <cidr...>", "denied ranges to take back")
    .option("--allow-metadata", metadataHelp)
    .option("--no-allow-metadata", "deny those addresses again")
    .option("--label <key=value...>", "labels to add or replace")
    .option("--remove-label <key...>", "labels to remove")
    .option("--force", forcePoolHelp)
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
      "delete the network even if nodes still hold its addresses; you confirm that no container uses them",
    )
    .action(async (name, options) => (await import("../commands/network.ts")).remove(name, options));
}
