/** `heddle event`. */
import type { Command } from "commander";
import { define, remote } from "./options.ts";

export function defineEvent(program: Command): void {
  const event = define(
    program,
    "event",
    "send and list events, short messages that `heddle watch --type event` receives",
    "heddle event fire deploy 1.4.2",
    "heddle event ls",
  );
  remote(
    define(
      event,
      "fire",
      "send an event to every client that watches events",
      "heddle event fire deploy 1.4.2",
      "heddle event fire deploy 1.4.2 --service '^web$' --tag canary",
    ),
  )
    .argument("<name>", "name of the event")
    .argument("[payload]", "text for the receivers")
    .option("--node <regex>", "only for nodes whose name matches")
    .option("--service <regex>", "only for nodes that have a service whose name matches")
    .option("--tag <regex>", "with --service: only if a tag of that service matches")
    .action(async (name, payload, options) =>
      (await import("../commands/event.ts")).fire(name, payload, options),
    );
  remote(
    define(
      event,
      "ls",
      "list the recent events for this node",
      "heddle event ls",
      "heddle event ls --name deploy",
    ),
  )
    .option("--name <name>", "only events with this name")
    .action(async (options) => (await import("../commands/event.ts")).list(options));
}
