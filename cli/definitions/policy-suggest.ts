/** `heddle policy suggest`. */
import type { Command } from "commander";
import { define, remote } from "./options.ts";

export function defineSuggest(policy: Command): void {
  remote(
    define(
      policy,
      "suggest",
      "write the smallest policies that admit what containers were seen to do",
      "heddle policy suggest --network shop --for 10m > policies.yaml",
      "heddle policy suggest --selector app=web | heddle policy apply --audit -",
    ),
  )
    .argument("[container...]", "names of containers")
    .option("--network <name>", "choose the containers of this network")
    .option(
      "-l, --selector <key=value>",
      "choose the containers with this label; repeat it, or separate several by commas",
      (text, earlier: readonly string[] = []) => [...earlier, text],
    )
    .option("--for <duration>", "watch new connections for this time, for example 10m; Ctrl-C ends it early")
    .option(
      "--portless",
      "also admit ICMP and other protocols without ports, which opens all ports to those peers",
    )
    .addHelpText(
      "after",
      `
Without --for, only the connections of the last two minutes at most are known, and those that policies in audit mode
recorded in the last hour. Refused connections are never admitted. A token needs operator:read and node:read.

Exit status: 0; 1 if the policies are incomplete, which their comments and standard error explain; 4 if no container matches.`,
    )
    .action(async (names, options) =>
      (await import("../commands/policy-suggest.ts")).suggest(names, options),
    );
}
