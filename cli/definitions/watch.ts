/** `heddle watch`. */
import { type Command, Option } from "commander";
import { define, remote, staleOption } from "./options.ts";

export function defineWatch(program: Command): void {
  remote(
    define(
      program,
      "watch",
      "print a value as JSON, or run a command whenever it changes",
      "heddle watch --type key --key config/color",
      "heddle watch --type service --service web --passingonly ./update-proxy.sh",
      "heddle watch --type event --name deploy --follow",
    ),
  )
    .addOption(
      new Option("--type <type>", "kind of data to watch")
        .choices(["key", "keyprefix", "services", "nodes", "service", "checks", "event"])
        .makeOptionMandatory(),
    )
    .option("--key <key>", "for key: the key")
    .option("--prefix <prefix>", "for keyprefix: prefix of the keys")
    .option("--service <name>", "for service and checks: name of the service")
    .option(
      "--tag <tag...>",
      "for service: tags that an instance must have; write -- between them and a command",
    )
    .option("--passingonly", "for service: only healthy instances")
    .addOption(
      new Option("--state <state>", "for checks: their status").choices([
        "any",
        "passing",
        "warning",
        "critical",
      ]),
    )
    .option("--name <name>", "for event: name of the event")
    .option("--follow", "without a command: print every change instead of the current value only")
    .addOption(staleOption())
    .argument(
      "[command...]",
      "command that gets the JSON on standard input; one argument alone is run by the shell",
    )
    .passThroughOptions()
    .action(async (command, options) => (await import("../commands/watch.ts")).watch(command, options));
}
