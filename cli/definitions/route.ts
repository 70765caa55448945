/** `heddle route`. */
import type { Command } from "commander";
import { asksFirst, define, remote } from "./options.ts";

const commands = () => import("../commands/route.ts");
const rangeHelp = "range outside of the fabric, such as 10.0.5.0/24, or one address";

export function defineRoute(program: Command): void {
  const example = "heddle route add 10.0.5.0/24 --via s1 s2 --network physics";
  const route = define(program, "route", "reach a site's LAN or a partner through gateway nodes", example);
  withSettings(
    define(
      route,
      "add",
      "let the containers of some networks reach a range from every node, under the address of a gateway",
      example,
      "heddle route add 10.0.5.53 --via s1 s2 --nodes",
    ),
  ).action(async (range, options) => (await commands()).add(range, options));
  withSettings(
    asksFirst(
      define(
        route,
        "update",
        "change a route; each given list replaces the previous one",
        "heddle route update 10.0.5.0/24 --network physics genomics",
      ),
    ),
  )
    .option("--no-networks", "admit no network, only the hosts")
    .option("--no-nodes", "no longer admit the hosts")
    .action(async (range, options) => (await commands()).update(range, options));
  remote(define(route, "ls", "list routes", "heddle route ls")).action(async (options) =>
    (await commands()).list(options),
  );
  remote(define(route, "show", "show a route and its gateways", "heddle route show 10.0.5.0/24"))
    .argument("<range>", rangeHelp)
    .action(async (range, options) => (await commands()).show(range, options));
  remote(define(route, "rm", "remove a route, and end its connections", "heddle route rm 10.0.5.0/24"))
    .argument("<range>", rangeHelp)
    .action(async (range, options) => (await commands()).remove(range, options));
}

function withSettings(command: Command): Command {
  return remote(command)
    .argument("<range>", rangeHelp)
    .option("--via <node...>", "gateway nodes, in the order in which they are tried")
    .option("--network <name...>", "networks whose containers reach the range")
    .option("--nodes", "admit the hosts of the operator's nodes too, for example for NFS mounts");
}
