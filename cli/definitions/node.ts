/** `heddle node`. */
import type { Command } from "commander";
import { define, remote, runDirOption } from "./options.ts";

export function defineNode(program: Command): void {
  const node = define(program, "node", "manage the nodes of the fabric", "heddle node ls");
  remote(
    define(
      node,
      "ls",
      "list nodes, and the path to each from this node",
      "heddle node ls",
      "heddle node ls --history",
    ),
  )
    .option("--history", "list the previous paths too, with time and reason")
    .action(async (options) => (await import("../commands/node-list.ts")).list(options));
  remote(
    define(
      node,
      "show",
      "show a node with its certificate, blocks, containers, services and checks",
      "heddle node show",
      "heddle node show node-3",
    ),
  )
    .argument("[name]", "name of the node (default: this node)")
    .action(async (name, options) => (await import("../commands/node-show.ts")).show(name, options));
  define(
    node,
    "leave",
    "take this node out of the fabric: free its blocks, then stop and disable its agent (as root on the node)",
    "heddle node leave",
  )
    .addOption(runDirOption("directory of the local sockets"))
    .option("--force", "disconnect the containers that are still attached")
    .option("--json", "print JSON")
    .action(async (options) => (await import("../commands/node-leave.ts")).leave(options));
  remote(
    define(
      node,
      "forget",
      "remove a lost node; its address blocks are freed when its lease expires",
      "heddle node forget node-3",
    ),
  )
    .argument("<name>", "name of the node")
    .option("--force", "free the blocks at once; confirms that no container of the node runs")
    .action(async (name, options) => (await import("../commands/node.ts")).forget(name, options));

  remote(
    define(
      node,
      "maintenance",
      "begin or end maintenance of this node; without options, list its maintenance",
      "heddle node maintenance",
      'heddle node maintenance --enable --reason "new kernel"',
      "heddle node maintenance --disable",
    ),
  )
    .option("--enable", "begin maintenance: DNS leaves out every service of this node")
    .option("--disable", "end maintenance")
    .option("--reason <text>", "reason, shown in the output of the check")
    .action(async (options) => (await import("../commands/maintenance.ts")).ofNode(options));
  remote(
    define(
      node,
      "relays",
      "show or restrict which nodes may be relays (on a server's host)",
      "heddle node relays",
      "heddle node relays --only edge-1 edge-2",
    ),
  )
    .option("--only <names...>", "allow only these nodes; others that run with --relay stop relaying")
    .option("--none", "allow no node")
    .option("--any", "allow every node that runs with --relay; the default")
    .action(async (options) => (await import("../commands/node-relays.ts")).relays(options));
  remote(
    define(
      node,
      "revoke",
      "revoke all certificates of a node at once (on a server's host)",
      "heddle node revoke node-3",
    ),
  )
    .argument("<name>", "name of the node")
    .action(async (name, options) => (await import("../commands/node.ts")).revoke(name, options));
}
