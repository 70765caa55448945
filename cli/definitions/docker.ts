/** `heddle docker`. */
import type { Command } from "commander";
import { define, runDirOption } from "./options.ts";

export function defineDocker(program: Command): void {
  const docker = define(program, "docker", "install or remove the Docker plugin", "heddle docker install");
  for (const action of ["install", "uninstall"] as const) {
    const command = define(
      docker,
      action,
      action === "install"
        ? "tell the Docker Engines of this host where to find Heddle's network plugin"
        : "remove the registration of the plugin, and undo `install --dns`",
      `heddle docker ${action}`,
      ...(action === "install" ? ["heddle docker install --dns"] : []),
    );
    if (action === "install")
      command.option(
        "--dns",
        "also make Heddle the name server of all containers; Docker then needs a restart",
      );
    command
      .option(
        "--engine-config <file>",
        "configuration file of the engine (default: that of the running engine, or /etc/docker/daemon.json)",
      )
      .option("--plugin-dir <dir>", "directory in which engines look for plugins", "/etc/docker/plugins")
      .addOption(runDirOption("directory of the agent's sockets"))
      .option("--dry-run", "print the changes without making them")
      .option("--json", "print JSON")
      .action(async (options) => (await import("../commands/docker.ts"))[action](options, command));
  }
}
