/** `heddle token`. */
import { type Command, Option } from "commander";
import { define, remote } from "./options.ts";

export function defineToken(program: Command): void {
  const token = define(
    program,
    "token",
    "manage the tokens with which nodes and servers join, and other datacenters link to this one (run on a server's host)",
    "heddle token create",
  );
  remote(
    define(
      token,
      "create",
      "create a token for `heddle join`, `heddle agent --join-token` or `heddle link add`",
      "heddle token create",
      "heddle token create --uses 10 --ttl 24h",
      "heddle token create --ephemeral --ttl 17520h",
      "heddle token create --tenant physics",
      "heddle token create --role server",
      "heddle token create --datacenter dc1",
    ),
  )
    .addOption(
      new Option(
        "--role <role>",
        "kind of machine that the token admits; a server gets all data and secrets of the fabric",
      )
        .choices(["node", "server"])
        .default("node"),
    )
    .option(
      "--node <name>",
      "admit only the node of this name; needed if a known node was revoked or has lost its key",
    )
    .option(
      "--readmit",
      "also admit known nodes without checking their key; use this after restoring the store from an older copy",
    )
    .option(
      "--datacenter <name>",
      "create the token for `heddle link add` in the datacenter of this name, instead of for a node",
    )
    .option(
      "--ephemeral",
      "create the token for a machine template: the fabric forgets its nodes when they vanish",
    )
    .option(
      "--tenant <name>",
      "admit machines of this tenant, which get only its addresses and register only its names",
    )
    .option(
      "--uses <count>",
      "number of machines that may join with the token (default: 1; with --ephemeral, a million)",
    )
    .option(
      "--ttl <time>",
      "lifetime of the token, at most 30 days (default: 1h); with --ephemeral, at most ten years (default: 8760h)",
    )
    .option(
      "--address <host...>",
      "names or addresses for the join line, such as that of a load balancer (default: those of all servers)",
    )
    .action(async (options) => (await import("../commands/token.ts")).create(options));
  remote(define(token, "ls", "list valid tokens", "heddle token ls")).action(async (options) =>
    (await import("../commands/token.ts")).list(options),
  );
  remote(define(token, "rm", "revoke a token", "heddle token rm ID"))
    .argument("<id>", "ID of the token, as listed by `heddle token ls`")
    .action(async (id, options) => (await import("../commands/token.ts")).remove(id, options));
}
