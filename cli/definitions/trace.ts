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
Give a container by its address, or by its name if that is unique in the fabric. Give a pod as NAMESPACE/NAME.
On the container's own node, you can also give its ID or a prefix of the ID.

The command checks each step (hop) on both nodes, and sends a test packet to the port, or a ping if you give no port.
For a service, it tries every instance, and shows the hops of the first instance that fails.
"!" marks a hop that was not checked. If the destination is the sender's own host or lies outside the fabric, the test
packet is sent only if you run the command on the sender's node.

Exit status: 0 if no hop is broken, 1 if one is, 4 if the source or the destination is unknown.
With a tenant's token it is 6 for a destination outside of the networks that the tenant sees, which gets no verdict.`,
    )
    .action(async (from, to, options) => (await import("../commands/trace.ts")).trace(from, to, options));
}
