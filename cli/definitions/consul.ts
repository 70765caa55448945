/** `heddle consul`. */
import type { Command } from "commander";
import { asksFirst, define, remote } from "./options.ts";

const commands = () => import("../commands/consul.ts");
const dryRun = [
  "--dry-run",
  "list the differences, the obstacles and the losses, and change nothing",
] as const;
const accept = ["--accept <names...>", "accept the losses that the dry run lists under these names"] as const;

export function defineConsul(program: Command): void {
  const consul = define(
    program,
    "consul",
    "move a running Consul site to Heddle; run these commands on a server that has --beside-consul",
    "heddle consul import --dry-run",
    "heddle consul switch",
  );
  remote(
    define(
      consul,
      "import",
      "copy keys, ACLs, queries, external nodes and the agents' registrations from Consul; it can be repeated",
      "heddle consul import --dry-run",
      "heddle consul import",
    ),
  )
    .option(...dryRun)
    .option(...accept)
    .action(async (options) => (await commands()).importFromConsul(options));
  remote(
    define(
      consul,
      "switch",
      "make Heddle the authority on all hosts together; clients keep their tokens, sessions and locks",
      "heddle consul switch",
      "heddle consul switch --back",
    ),
  )
    .option("--back", "make Consul the authority again, with all that was written meanwhile")
    .option(...dryRun)
    .option(...accept)
    .action(async (options) => (await commands()).switchSides(options));
  remote(
    asksFirst(
      define(
        consul,
        "finish",
        "end the move: Heddle stops Consul on all hosts and takes its place, and there is no way back",
        "heddle consul finish --dry-run",
        "heddle consul finish",
      ),
    ),
  )
    .option(...accept)
    .action(async (options) => (await commands()).finish(options));
}
