/** `heddle bgp`. */
import type { Command } from "commander";
import { asksFirst, define, remote } from "./options.ts";

export function defineBgp(program: Command): void {
  const bgp = define(
    program,
    "bgp",
    "announce networks to routers by BGP",
    "heddle network create shop --pool 10.20.0.0/16 --advertise",
    "heddle bgp peer add tor1 --address 10.1.0.1 --as 65000",
    "heddle bgp status",
  );
  const peer = define(bgp, "peer", "manage BGP peers", "heddle bgp peer ls");
  withSettings(
    define(
      peer,
      "add",
      "add a BGP peer; the nodes that connect to it need BIRD 2 (Debian package: bird2)",
      "heddle bgp peer add tor1 --address 10.1.0.1 --as 65000 --zone rack1",
      "heddle bgp peer add reflector --address 10.1.0.9 --as 64512 --password-file /etc/heddle/bgp.password",
      "heddle bgp peer add mesh --mesh",
    ),
  )
    .argument("<name>", "name of the peer")
    .option("--mesh", "connect the nodes to each other (full mesh) instead of to a router")
    .action(async (name, options) => (await import("../commands/bgp.ts")).addPeer(name, options));
  withSettings(
    asksFirst(
      define(
        peer,
        "update",
        "change a BGP peer; sessions that the change does not affect stay up",
        "heddle bgp peer update tor1 --node h1 h2 h3",
        "heddle bgp peer update tor1 --hold-time 30s --ttl-security",
      ),
    ),
  )
    .argument("<name>", "name of the peer")
    .option(
      "--all-nodes",
      "remove the restriction to nodes and zones; a --node or --zone given with it still applies",
    )
    .option("--no-password", "remove the password")
    .option("--no-bfd", "turn BFD off")
    .option("--no-ttl-security", "turn TTL security off")
    .action(async (name, options) => (await import("../commands/bgp.ts")).updatePeer(name, options));
  remote(define(peer, "ls", "list BGP peers", "heddle bgp peer ls")).action(async (options) =>
    (await import("../commands/bgp.ts")).listPeers(options),
  );
  remote(define(peer, "rm", "remove a BGP peer", "heddle bgp peer rm tor1"))
    .argument("<name>", "name of the peer")
    .action(async (name, options) => (await import("../commands/bgp.ts")).removePeer(name, options));
  remote(
    define(
      bgp,
      "status",
      "show the BGP sessions of this node; exits with 1 if BGP has a problem",
      "heddle bgp status",
    ),
  ).action(async (options) => (await import("../commands/bgp.ts")).status(options));
}

function withSettings(command: Command): Command {
  return remote(command)
    .option("--address <ip>", "address of the router")
    .option("--as <number>", "AS number of the router (required for a new peer with --address)")
    .option("--local-as <number>", "AS number of the nodes (default for a new peer: 64512)")
    .option("--node <name...>", "only these nodes connect to the peer (default for a new peer: all nodes)")
    .option(
      "--zone <name...>",
      "only nodes whose agent has one of these values of --zone connect to the peer",
    )
    .option("--password-file <file>", "file with the password of the TCP MD5 signature")
    .option("--bfd", "detect a failure within a second by BFD, which the router must also use")
    .option(
      "--hold-time <duration>",
      "time without a message after which a session ends (default for a new peer: 9s)",
    )
    .option("--ttl-security", "send and require an IP TTL of 255 (RFC 5082); the router must do the same");
}
