/** `heddle init` and `heddle join`. */
import { type Command, Option } from "commander";
import { besideConsul, define, publicAddress } from "./options.ts";

const epilog = `
The command needs root, systemd and Heddle's package. It lists its changes first, and you can repeat it at any time.
It ends with the findings of "heddle doctor". Exit status: 0 if the machine is set up and has no problem, otherwise 1 or more.`;

export function defineSetup(program: Command): void {
  setupOptions(
    define(
      program,
      "init",
      "set up this machine as the server and first node of a new fabric, with TLS, ACLs, DNS and hourly backups",
      "heddle init",
      "heddle init --docker-dns",
      "heddle init --advertise 192.0.2.10 --default-pool 10.72.0.0/16 --dry-run",
      "heddle init --public-address 203.0.113.7 --zone frankfurt",
      "heddle init --beside-consul",
      "heddle init --restore heddle-20260101T120000Z.snapshot",
    )
      .addOption(
        new Option(
          "--restore <file>",
          "bring back the fabric of this complete backup, instead of creating one; - is standard input",
        ).conflicts(["defaultPool", "besideConsul"]),
      )
      .option(
        "--default-pool <cidr...>",
        "address pools of the network `default`; none creates no network (default: ranges that this host does not use)",
      ),
  ).action(async (options) =>
    options.restore === undefined
      ? (await import("../commands/init.ts")).init(options)
      : (await import("../commands/init-restore.ts")).initFromBackup(options.restore, options),
  );
  setupOptions(
    define(
      program,
      "join",
      "set up this machine as a further node or server of a fabric, as the token says",
      "heddle join heddle1.ID.SECRET.FINGERPRINT@192.0.2.10:8502",
      "heddle join @join.txt --public-address 198.51.100.9",
      "heddle join @join.txt --node web1 --dry-run",
    )
      .argument("<token>", "join token with the server's address, as `heddle init` prints it, or @FILE")
      .option(
        "--retry-for <time>",
        "how long a node retries while no server answers, or while its name is still in use; 0 tries once, as a server always does",
        "5m",
      )
      .option(
        "--force",
        "replace a certificate of another fabric; needed after `heddle ca reset` has replaced a lost CA",
      ),
  ).action(async (token, options) => (await import("../commands/join.ts")).join(token, options));
}

function setupOptions(command: Command): Command {
  return command
    .option("--node <name>", "name of this node (default: the host name)")
    .option(
      "--advertise <ip>",
      "address of this host at which other nodes reach it (default: for init, that of the interface with the default route; for join, the one that leads to the server)",
    )
    .option(...publicAddress)
    .option("--zone <name>", "location of this machine, such as its provider or rack")
    .option(
      "--relay",
      "forward WireGuard traffic between nodes that cannot reach each other (default: on for a server with --public-address)",
    )
    .option("--no-relay", "do not forward that traffic")
    .option("--wireguard-go", "run wireguard-go if the kernel has no WireGuard; it is much slower")
    .option(
      "--docker-dns",
      "make Heddle the name server of all containers of Docker; restarts Docker only if no container runs",
    )
    .option(
      "--fast-path",
      "speed up established connections with a BPF cache (default: on for a new node, unless its kernel is too old)",
    )
    .option("--no-fast-path", "keep the fast path off, and the host's connection tracking as it is")
    .option(...besideConsul)
    .option("--dry-run", "print the changes without making them")
    .option("--json", "print JSON")
    .addHelpText("after", epilog);
}
