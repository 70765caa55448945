/** `heddle snapshot`. */
import { type Command, Option } from "commander";
import { asksFirst, configurable, define, remote, stored } from "./options.ts";

export function defineSnapshot(program: Command): void {
  const snapshot = define(
    program,
    "snapshot",
    "back up and restore the fabric's data, such as keys and policies, or its complete store",
    "heddle snapshot save backup.snap",
    "heddle snapshot restore backup.snap --key shop/color",
  );
  const withStore = (command: Command, use?: string) => configurable(stored(command), use);
  withStore(
    remote(
      define(
        snapshot,
        "save",
        "save a complete backup, from which a lost fabric can be restored (run on a server's host)",
        "heddle snapshot save complete.snap",
        "heddle snapshot save user.snap --user-data",
        "heddle snapshot save - | age -R recipients.txt > complete.snap.age",
      ),
    ),
    "only its directories, its store settings and `backup-command` are used",
  )
    .argument("<file>", "snapshot file, or - for standard output")
    .option("--all", "save the complete store, including networks, ACL tokens and the CA's key; the default")
    .addOption(
      new Option(
        "--user-data",
        "save only keys, rules for key history, network policies, sets, prepared queries and external nodes; works on any host",
      ).conflicts(["all", "every", "allowEmpty", "store"]),
    )
    .option(
      "--every <duration>",
      "interval of the job that runs this command, for example 1h; `heddle status --fabric` then reports a failed or missing backup, and the `backup-command` of the configuration file gets the file",
    )
    .option("--datacenter <name>", "with --store: name of the datacenter that the store belongs to", "dc1")
    .option(
      "--allow-empty",
      "save even if the store has lost the nodes or networks of the previous backup in the same directory",
    )
    .action(async (file, _, command) => (await import("../commands/snapshot.ts")).save(file, command));
  withStore(
    asksFirst(
      remote(
        define(
          snapshot,
          "restore",
          "restore keys, policies or all user data into the running fabric, or fill an empty store from a complete backup",
          "heddle snapshot restore complete.snap --prefix shop/ --dry-run",
          "heddle snapshot restore complete.snap --key shop/color --policy shop/db-access",
          "heddle snapshot restore user.snap",
          "age -d -i key.txt complete.snap.age | heddle snapshot restore - --user-data",
          "heddle snapshot restore complete.snap --store sqlite:/var/lib/heddle/store.sqlite",
        ),
      ),
    ),
  )
    .argument("<file>", "snapshot file, or - for standard input")
    .option("--key <key...>", "restore these keys")
    .option("--prefix <prefix...>", "restore the keys that begin with these prefixes")
    .option(
      "--policy <name...>",
      "restore these network policies: NETWORK/NAME, NAME alone for the network `default`, 'NETWORK/*', or '*' for all",
    )
    .option(
      "--user-data",
      "restore all keys, rules for key history, network policies, prepared queries and external nodes",
    )
    .option("--prune", "also delete the chosen entries that the file lacks")
    .option(
      "--adopt",
      "also restore the entries whose tenant is gone or is another one by now; the current owner of their names gets them",
    )
    .addHelpText(
      "after",
      `
With --key, --prefix, --policy or --user-data, the command restores the chosen data from any snapshot or complete backup
into the running fabric. It deletes nothing without --prune. Addresses, the nodes of the fabric, sessions, sets, ACLs and
the CA stay as they are.

Without these options, a snapshot that was saved with --user-data replaces all keys, rules for key history, network policies, sets,
prepared queries and external nodes. Those that the file lacks are deleted. ACL tokens, ACL policies and the policies from
Kubernetes stay.

Both ways leave out the entries that would pass to another tenant or to the operator, and name their tenants.

Without these options, a complete backup is written directly into an empty store. Name that store with
--store, or in the configuration file.`,
    )
    .action(async (file, _, command) => (await import("../commands/snapshot.ts")).restore(file, command));
  define(snapshot, "inspect", "check a file and summarize its content", "heddle snapshot inspect backup.snap")
    .argument("<file>", "snapshot file, or - for standard input")
    .option("--list", "list the keys and network policies in the file")
    .option("--json", "print JSON")
    .action(async (file, options) => (await import("../commands/snapshot.ts")).inspect(file, options));
  remote(
    define(
      snapshot,
      "unwatch",
      "stop expecting regular backups in the status, after you have ended them on purpose",
      "heddle snapshot unwatch",
      "heddle snapshot unwatch s3",
    ),
  )
    .argument("[server]", "name of the server whose backups have ended (default: all servers)")
    .action(async (server, options) => (await import("../commands/snapshot.ts")).unwatch(server, options));
}
