/** `heddle node`. */
import type { Command } from "commander";
import { asksFirst, define, remote, runDirOption } from "./options.ts";

export function defineNode(program: Command): void {
  const node = define(program, "node", "manage the nodes of the fabric", "heddle node ls");
  remote(
    define(
      node,
      "ls",
      "list the nodes, and how this node reaches each of them, for example directly or by VXLAN",
      "heddle node ls",
      "heddle node ls --history",
    ),
  )
    .option("--history", "also list earlier paths to each node, with the time and reason of each change")
    .action(async (options) => (await import("../commands/node-list.ts")).list(options));
  remote(
    define(
      node,
      "show",
      "show a node with its certificate, address blocks, containers, services and checks",
      "heddle node show",
      "heddle node show node-3",
    ),
  )
    .argument("[name]", "name of the node (default: this node)")
    .action(async (name, options) => (await import("../commands/node-show.ts")).show(name, options));
  define(
    node,
    "leave",
    "take this node out of the fabric: free its addresses, then stop and disable its agent (run as root on the node)",
    "heddle node leave",
  )
    .addOption(runDirOption("directory of the local sockets"))
    .option("--force", "disconnect the containers that are still attached")
    .option("--json", "print JSON")
    .action(async (options) => (await import("../commands/node-leave.ts")).leave(options));
  asksFirst(
    remote(
      define(
        node,
        "forget",
        "remove a node that is gone for good; its addresses become free when its lease ends (see `heddle lease`)",
        "heddle node forget node-3",
        "heddle node forget node-3 node-4",
      ),
    ),
  )
    .argument("<name...>", "names of the nodes")
    .option(
      "--force",
      "free the addresses at once, and void the node's certificate; you confirm that none of the node's containers is running",
    )
    .action(async (names, options) => (await import("../commands/node.ts")).forget(names, options));

  remote(
    define(
      node,
      "maintenance",
      "begin or end maintenance of this node; without options, show whether it or its services are in maintenance",
      "heddle node maintenance",
      'heddle node maintenance --enable --reason "new kernel"',
      "heddle node maintenance --disable",
    ),
  )
    .option("--enable", "begin maintenance: DNS leaves out every service of this node")
    .option("--disable", "end maintenance")
    .option("--reason <text>", "with --enable: reason, which `heddle check ls` shows")
    .action(async (options) => (await import("../commands/maintenance.ts")).ofNode(options));
  remote(
    define(
      node,
      "relays",
      "show or restrict which nodes may relay WireGuard traffic for others (run on a server's host)",
      "heddle node relays",
      "heddle node relays --only edge-1 edge-2",
    ),
  )
    .option(
      "--only <names...>",
      "allow only these nodes, replacing the previous list; other nodes with --relay stop relaying",
    )
    .option("--none", "allow no node")
    .option("--any", "allow every node that runs with --relay; by default, only servers become relays")
    .action(async (options) => (await import("../commands/node-relays.ts")).relays(options));
  remote(
    define(
      node,
      "revoke",
      "revoke all certificates of a node, so that the servers refuse it at once (run on a server's host)",
      "heddle node revoke node-3",
    ),
  )
    .argument("<name>", "name of the node")
    .action(async (name, options) => (await import("../commands/node.ts")).revoke(name, options));
}
