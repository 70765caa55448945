/** `heddle trace`. */
import type { Command } from "commander";
import { define, remote } from "./options.ts";

export function defineTrace(program: Command): void {
  remote(
    define(
      program,
      "trace",
      "find out where a connection between two containers breaks",
      "heddle trace web-1 db.service.consul:5432",
      "heddle trace shop/web-0 shop/db-0:5432",
      "heddle trace 10.72.0.7 10.72.3.2",
    ),
  )
    .argument("<from>", "container, address, DNS name or node that connects")
    .argument("<to[:port]>", "container, address, DNS name or node that it connects to")
    .addHelpText(
      "after",
      `
A container is given by its name, if no other one has it, or by its address. A pod's name is NAMESPACE/NAME. On its
own node, a container's ID or a prefix of it works too.
The command checks both nodes and sends a packet: to the port if there is one, otherwise a ping.
It tries every instance of a service, and follows the first one that fails. "!" marks a hop that was not checked.
A packet to the sender's own host or out of the fabric is sent only if the command runs on the sender's node.

Exit status: 0 if no hop is broken, 1 if one is, 4 if an end is unknown.`,
    )
    .action(async (from, to, options) => (await import("../commands/trace.ts")).trace(from, to, options));
}
