/** `heddle netavark`. */
import type { Command } from "commander";
import { define, runDirOption } from "./options.ts";

const examples = {
  install: [
    "heddle netavark install",
    "podman network create --driver heddle -o network=default shop",
    "podman run --network shop -p 8080:80 …",
  ],
  uninstall: ["heddle netavark uninstall"],
};

export function defineNetavark(program: Command): void {
  const netavark = define(
    program,
    "netavark",
    "install or remove the network driver for Podman 5",
    "heddle netavark install",
  );
  for (const action of ["install", "uninstall"] as const) {
    const command = define(
      netavark,
      action,
      action === "install" ? "install the driver" : "remove the driver",
      ...examples[action],
    )
      .option(
        "--plugin-dir <dir>",
        "directory in which netavark looks for drivers",
        "/usr/local/lib/netavark",
      )
      .addOption(runDirOption("directory of the agent's sockets"))
      .option("--dry-run", "print the changes without making them")
      .option("--json", "print JSON");
    command.action(async (options) => (await import("../commands/netavark.ts"))[action](options, command));
  }
}
