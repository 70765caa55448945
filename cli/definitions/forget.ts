/** `heddle forget`. */
import type { Command } from "commander";
import { asksFirst, define, remote } from "./options.ts";

export function defineForget(program: Command): void {
  asksFirst(
    remote(
      define(
        program,
        "forget",
        "remove machines that are lost for good: their servers, their members of etcd and their nodes",
        "heddle forget s3",
        "heddle forget --down",
        "heddle forget --force s2 s3      # after heddle recover quorum",
      ),
    ),
  )
    .argument("[name...]", "names of the machines")
    .option(
      "--down",
      "also forget every node that is down, except servers, ephemeral nodes and nodes in maintenance",
    )
    .option(
      "--force",
      "free their addresses at once instead of after their leases, void their certificates, and finish a recovery without them; you confirm that none of their containers is running",
    )
    .action(async (names, options) => (await import("../commands/forget.ts")).forget(names, options));
}
