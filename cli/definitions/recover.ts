/** `heddle recover`. */
import type { Command } from "commander";
import { configurable, define, remote, running, stored } from "./options.ts";

export function defineRecover(program: Command): void {
  const recover = define(
    program,
    "recover",
    "bring the fabric back after the loss of the quorum or the store, or after machines were moved or copied",
    "heddle recover begin     # with SQLite, stop the server first and start it afterwards",
    "heddle recover status    # until no node is missing",
    "heddle recover finish",
  );
  stored(
    configurable(
      running(
        define(
          recover,
          "begin",
          "begin a recovery; with SQLite, stop the server first; servers on etcd or Consul restart by themselves",
          "heddle recover begin",
          "heddle recover begin --store etcd:https://192.0.2.10:2379",
        ),
      ),
    ),
  ).action(async (_, command) => (await import("../commands/recover.ts")).begin(command));
  configurable(
    running(
      define(
        recover,
        "quorum",
        "make this server the only member of etcd, after most servers were lost for good, and begin a recovery; run it as root",
        "heddle recover quorum --force                # asks for the names of the lost servers",
        "heddle recover quorum --force --gone s1 s2",
      ),
    ),
    "only its directories are used",
  )
    .option("--force", "accept the loss of the writes that only the lost servers had")
    .option("--gone <server...>", "the lost servers; you confirm that they are off, and stay off")
    .action(async (options) => (await import("../commands/recover-quorum.ts")).recoverQuorum(options));
  configurable(
    running(
      define(
        recover,
        "addresses",
        "tell this server the new addresses of the other servers, after all have moved at once; run it as root",
        "heddle recover addresses 198.51.100.2 198.51.100.3",
      ),
    ),
    "only its directories are used",
  )
    .argument("<address...>", "the new IP address of each other server")
    .action(async (addresses, options) =>
      (await import("../commands/recover-machine.ts")).recoverAddresses(addresses, options),
    );
  configurable(
    running(
      define(
        recover,
        "machine",
        "say what a machine is whose disk was copied from another one; run it there, as root",
        "heddle recover machine --moved   # the original is gone for good",
        "heddle recover machine --new     # then join with a token",
      ),
    ),
    "only its directories are used",
  )
    .option("--moved", "this machine replaces the original; you confirm that the original stays off")
    .option("--new", "this is a further machine; stop Heddle, and set the original's identity and data aside")
    .action(async (options) => (await import("../commands/recover-machine.ts")).recoverMachine(options));
  remote(
    define(
      recover,
      "status",
      "show which nodes have reported their addresses, which are missing, and any conflicts",
      "heddle recover status",
    ),
  ).action(async (options) => (await import("../commands/recover.ts")).status(options));
  remote(
    define(
      recover,
      "finish",
      "end the recovery: store the addresses that the nodes have reported, and let nodes join again",
      "heddle recover finish",
      "heddle recover finish --gone node-3",
    ),
  )
    .option(
      "--gone <node...>",
      "finish without these nodes, and free their addresses; you confirm that none of their containers is running",
    )
    .action(async (options) => (await import("../commands/recover.ts")).finish(options));
  remote(
    define(
      recover,
      "cancel",
      "let nodes join with new addresses instead of recovering their old ones; ends a recovery in progress",
      "heddle recover cancel --gone node-1 node-2",
    ),
  )
    .option(
      "--gone <node...>",
      "nodes that give up their addresses; their containers lose their interfaces, and you must recreate them",
    )
    .action(async (options) => (await import("../commands/recover.ts")).cancel(options));
}
