/** `heddle service`. */
import type { Command } from "commander";
import { define, remote, staleOption } from "./options.ts";

const datacenter = [
  "--datacenter <name>",
  "show the services that this linked datacenter exports, instead of the local ones",
] as const;

export function defineService(program: Command): void {
  const service = define(
    program,
    "service",
    "show and change registered services",
    "heddle service ls",
    "heddle service register web.json",
  );
  remote(
    define(
      service,
      "ls",
      "list services with their instances and health",
      "heddle service ls",
      "heddle service ls --datacenter dc2",
    ),
  )
    .option(...datacenter)
    .addOption(staleOption())
    .action(async (options) => (await import("../commands/service.ts")).list(options));
  remote(
    define(
      service,
      "show",
      "show the instances of a service with their containers and checks",
      "heddle service show web",
    ),
  )
    .argument("<name>", "name of the service")
    .option(...datacenter)
    .addOption(staleOption())
    .action(async (name, options) => (await import("../commands/service-show.ts")).show(name, options));
  remote(
    define(
      service,
      "register",
      "register services and checks with the agent of this node",
      "heddle service register web.json",
      "heddle service register --name web --port 8080 --tag v1",
    ),
  )
    .argument("[file...]", "definition files (JSON or HCL)")
    .option("--name <name>", "name of the service, instead of a file")
    .option("--id <id>", "ID of the instance on this node (default: the name)")
    .option("--address <address>", "address of the instance (default: that of the node)")
    .option("--port <port>", "port of the instance")
    .option("--tag <tag...>", "tags of the instance")
    .option("--meta <key=value...>", "metadata of the instance")
    .action(async (files, options) => (await import("../commands/register.ts")).register(files, options));
  remote(
    define(
      service,
      "deregister",
      "remove services from the agent of this node",
      "heddle service deregister web",
      "heddle service deregister web.json",
    ),
  )
    .argument(
      "<service...>",
      "IDs of service instances on this node, or the files with which they were registered",
    )
    .action(async (ids, options) => (await import("../commands/register.ts")).deregister(ids, options));
  remote(
    define(
      service,
      "maintenance",
      "begin or end maintenance of a service instance on this node; without options, list current maintenance",
      "heddle service maintenance",
      'heddle service maintenance web --enable --reason "new disk"',
      "heddle service maintenance web --disable",
    ),
  )
    .argument("[id]", "ID of the instance on this node")
    .option("--enable", "begin maintenance: DNS leaves out this instance")
    .option("--disable", "end maintenance")
    .option("--reason <text>", "with --enable: reason, which `heddle check ls` shows")
    .action(async (id, options) => (await import("../commands/maintenance.ts")).ofService(id, options));
  remote(
    define(
      service,
      "release-address",
      "let another tenant have a public address that is still reserved for its previous owner",
      "heddle service release-address 192.0.2.200",
    ),
  )
    .argument("<address>", "a public address that no service uses")
    .action(async (address, options) =>
      (await import("../commands/service.ts")).releaseAddress(address, options),
    );
}
