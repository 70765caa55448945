/** `heddle recover`. */
import type { Command } from "commander";
import { define, remote, running, stored } from "./options.ts";

export function defineRecover(program: Command): void {
  const recover = define(
    program,
    "recover",
    "rebuild the address plan from the nodes, after the store was lost or restored from an older copy",
    "heddle recover begin     # while all servers are stopped; then start them",
    "heddle recover status    # until no node is missing",
    "heddle recover finish",
  );
  stored(
    running(
      define(
        recover,
        "begin",
        "prepare the store for a recovery, while all its servers are stopped",
        "heddle recover begin",
        "heddle recover begin --store etcd:https://192.0.2.10:2379",
      ),
    ),
  ).action(async (options) => (await import("../commands/recover.ts")).begin(options));
  remote(
    define(
      recover,
      "status",
      "show the reports of the nodes, missing nodes and conflicts",
      "heddle recover status",
    ),
  ).action(async (options) => (await import("../commands/recover.ts")).status(options));
  remote(
    define(
      recover,
      "finish",
      "accept the reports of the nodes and admit nodes again",
      "heddle recover finish",
      "heddle recover finish --gone node-3",
    ),
  )
    .option(
      "--gone <node...>",
      "nodes whose addresses are freed; confirms that none of their containers runs",
    )
    .action(async (options) => (await import("../commands/recover.ts")).finish(options));
  remote(
    define(
      recover,
      "cancel",
      "discard the reports and admit nodes again; the nodes release their addresses",
      "heddle recover cancel",
    ),
  ).action(async (options) => (await import("../commands/recover.ts")).cancel(options));
}
