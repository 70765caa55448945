/** `heddle kv`. */
import type { Command } from "commander";
import { asksFirst, define, remote, staleOption } from "./options.ts";

export function defineKv(program: Command): void {
  const kv = define(
    program,
    "kv",
    "read and write the key/value store",
    "heddle kv put config/color blue",
    "heddle kv get config/color",
  );
  remote(
    define(
      kv,
      "get",
      "print the value of a key",
      "heddle kv get config/color",
      "heddle kv get config/ --recurse",
    ),
  )
    .argument("[key]", "key to read; with --recurse, prefix of the keys (default: all keys)")
    .option("--recurse", "print KEY:VALUE for every key that starts with [key]")
    .addOption(staleOption())
    .action(async (key, options) => (await import("../commands/kv.ts")).get(key, options));
  remote(
    define(
      kv,
      "put",
      "write the value of a key",
      "heddle kv put config/color blue",
      "heddle kv put config/app @app.json",
      "heddle kv put config/color green --cas 0",
    ),
  )
    .argument("<key>", "key to write")
    .argument("[value]", "value, @FILE for the content of a file, or - for standard input (the default)")
    .option(
      "--cas <index>",
      "write only if the key's version (ModifyIndex in the API) is this number; 0: only if the key does not exist",
    )
    .action(async (key, value, options) => (await import("../commands/kv.ts")).put(key, value, options));
  remote(define(kv, "ls", "list keys", "heddle kv ls", "heddle kv ls config/"))
    .argument("[prefix]", "prefix of the keys (default: all keys)")
    .addOption(staleOption())
    .action(async (prefix, options) => (await import("../commands/kv.ts")).list(prefix, options));
  asksFirst(
    remote(define(kv, "rm", "delete a key", "heddle kv rm config/color", "heddle kv rm config/ --recurse")),
  )
    .argument("<key>", "key to delete; with --recurse, prefix of the keys")
    .option("--recurse", "delete every key that starts with <key>")
    .action(async (key, options) => (await import("../commands/kv.ts")).remove(key, options));
  remote(
    define(
      kv,
      "export",
      "print keys with their values as JSON, in the format of `consul kv export`",
      "heddle kv export > keys.json",
      "heddle kv export config/ > config.json",
    ),
  )
    .argument("[prefix]", "prefix of the keys (default: all keys)")
    .addOption(staleOption())
    .action(async (prefix, options) =>
      (await import("../commands/kv-transfer.ts")).exportKeys(prefix, options),
    );
  remote(
    define(
      kv,
      "import",
      "write the keys that `heddle kv export` or `consul kv export` printed",
      "heddle kv import @keys.json",
      "consul kv export | heddle kv import --prefix old/",
    ),
  )
    .argument("[data]", "@FILE, the JSON text itself, or - for standard input (the default)")
    .option("--prefix <prefix>", "text to put before every key")
    .action(async (data, options) => (await import("../commands/kv-transfer.ts")).importKeys(data, options));
}
