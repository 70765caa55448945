/** The subcommands of `heddle server`, which list, move and remove servers. */
import type { Command } from "commander";
import { dataDirOption, define, remote } from "./options.ts";

/** `server` has options of the same names as these subcommands. */
export const serverSubcommands = ["ls", "list", "leave", "move", "forget", "expect"];

export function defineServers(program: Command): void {
  const server = program.commands.find((command) => command.name() === "server") ?? program;
  const commands = () => import("../commands/servers.ts");
  remote(
    define(
      server,
      "ls",
      "list the servers with their roles in the store, and show how many may fail; works without a quorum too; exit status 1 if there is a problem",
      "heddle server ls",
      "heddle server ls --json | jq .lossesSurvived",
    ),
  )
    .addOption(dataDirOption())
    .action(async (options) => (await commands()).list(options));
  remote(
    define(
      server,
      "leave",
      "remove the server of this host from the servers and from etcd; a machine of heddle init or join continues as a node",
      "heddle server leave",
    ),
  ).action(async (options) => (await import("../commands/server-leave.ts")).leave(options));
  remote(
    define(
      server,
      "move",
      "move this server's member of etcd to its --public-address, so that servers at other sites can join; run it on each server",
      "heddle server move",
    ),
  ).action(async (options) => (await commands()).move(options));
  remote(
    define(
      server,
      "forget",
      "forget a server that is lost or retired, and remove its member of etcd, so that a new server can replace it",
      "heddle server forget s3",
      "heddle server forget 192.0.2.13:8502",
    ),
  )
    .argument("<server>", "name or address, as in `heddle server ls`")
    .action(async (name, options) => (await commands()).forget(name, options));
  remote(
    define(
      server,
      "expect",
      "set the number of servers that the fabric is meant to have; the status has a problem while there are fewer",
      "heddle server expect 1",
    ),
  )
    .argument("<count>", "number of servers")
    .action(async (count, options) => (await commands()).expect(count, options));
}
