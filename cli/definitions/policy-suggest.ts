/** `heddle policy suggest`. */
import type { Command } from "commander";
import { define, remote } from "./options.ts";

export function defineSuggest(policy: Command): void {
  remote(
    define(
      policy,
      "suggest",
      "print the narrowest network policies that allow the observed connections of containers",
      "heddle policy suggest --network shop --for 10m > policies.yaml",
      "heddle policy suggest --selector app=web | heddle policy apply --audit -",
    ),
  )
    .argument("[container...]", "names of containers")
    .option("--network <name>", "only the containers of this network")
    .option(
      "-l, --selector <key=value>",
      "only the containers with this label; for several labels, repeat the option or use commas",
      (text, earlier: readonly string[] = []) => [...earlier, text],
    )
    .option("--for <duration>", "watch new connections for this time, for example 10m; Ctrl-C ends it early")
    .option(
      "--portless",
      "also allow observed ICMP and other protocols without ports; this opens all ports to those peers",
    )
    .addHelpText(
      "after",
      `
Without --for, the command sees the open connections, those that ended up to two minutes ago, and those that policies
in audit mode recorded in the last hour. It never suggests allowing a connection that was refused.
To see all that a job does, start the command with --for, and run the job meanwhile. Ports that the kernel chose become
a range between the two workloads. With ACLs, the token needs operator:read and node:read.

Exit status: 0; 1 if the policies are incomplete, which their comments and standard error explain; 4 if no container matches.`,
    )
    .action(async (names, options) =>
      (await import("../commands/policy-suggest.ts")).suggest(names, options),
    );
}
