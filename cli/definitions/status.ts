/** `heddle status`. */
import { type Command, Option } from "commander";
import { dataDirOption, define, remote } from "./options.ts";

export function defineStatus(program: Command): void {
  remote(
    define(
      program,
      "status",
      "show the state of Heddle on this node, or of the whole fabric",
      "heddle status",
      "heddle status --fabric",
      "until heddle status --ready > /dev/null; do sleep 1; done",
    ),
  )
    .option("--ready", "exit with 1 unless this node has joined the fabric and its network works")
    .addOption(
      new Option(
        "--fabric",
        "show the problems of the whole fabric, each with its fix: servers, store, nodes, paths between nodes, pools and health checks",
      ).conflicts("ready"),
    )
    .addOption(dataDirOption())
    .addHelpText(
      "after",
      `
Exit status: 0, or 1 if a component has failed.
With --ready, also 1 while the node is not ready; standard error then has the reason.
With --fabric, 1 if the fabric has a problem or its state is unknown. Maintenance does not count as a problem.`,
    )
    .action(async (options) =>
      options.fabric
        ? (await import("../commands/status-fabric.ts")).fabricStatus(options)
        : (await import("../commands/status.ts")).status(options),
    );
}
