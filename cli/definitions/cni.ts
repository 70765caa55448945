/** `heddle cni`. */
import type { Command } from "commander";
import { define, runDirOption } from "./options.ts";

const examples = {
  install: [
    "heddle cni install                      # containerd, CRI-O, Kubernetes",
    "heddle cni install --also blue green    # then: podman run --network heddle --network blue …",
    "heddle cni install --first              # on a host that also has flannel or Calico",
  ],
  uninstall: ["heddle cni uninstall"],
};

export function defineCni(program: Command): void {
  const cni = define(program, "cni", "install or remove the CNI plugin", "heddle cni install");
  for (const action of ["install", "uninstall"] as const) {
    const command = define(
      cni,
      action,
      action === "install"
        ? "install the plugin and its network configuration; options of an earlier installation stay in effect"
        : "remove the plugin and its network configuration",
      ...examples[action],
    )
      .option("--bin-dir <dir>", "directory in which the runtime looks for plugins", "/opt/cni/bin")
      .option(
        "--conf-dir <dir>",
        "directory in which the runtime looks for network configurations",
        "/etc/cni/net.d",
      )
      .addOption(runDirOption("directory of the agent's sockets"))
      .option("--dry-run", "print the changes without making them")
      .option("--json", "print JSON");
    if (action === "install") {
      command
        .option(
          "--network <name>",
          'network that containers join by default (default: the installed one, or else "default")',
        )
        .option(
          "--name <name>",
          'name of the network in the runtime (default: the installed one, or else its name in Heddle; "heddle" for the network "default")',
        )
        .option("--also <network...>", "additional networks, for containers that request them by name")
        .option("--no-also", "remove the configurations of the additional networks")
        .option(
          "--first",
          "name the configuration file so that it sorts first; most runtimes use only the first file",
        )
        .option("--no-first", "give the configuration file its usual name again")
        .option(
          "--with-status",
          "let runtimes use STATUS and GC of CNI 1.1.0; a Kubernetes node is then not ready while it cannot add a pod",
        )
        .option("--no-with-status", "undo --with-status")
        .option(
          "--no-verify",
          "do not ask the agent whether the networks exist; use this if the agent is not running yet",
        );
    }
    command.action(async (options) => (await import("../commands/cni.ts"))[action](options, command));
  }
}
