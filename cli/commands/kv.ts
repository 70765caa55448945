/**
 * `heddle kv get | put | ls | rm`. Values are bytes. `get` writes them unchanged, but removes control sequences on a
 * terminal. `put` accepts `@FILE` and `-`, as Consul does.
 */
import { FabricError } from "../../base/errors/index.ts";
import { printable, printableLines } from "../../base/files/index.ts";
import { count } from "../../base/text/index.ts";
import { type ConfirmFlags, confirm, listing } from "../confirm.ts";
import { connect } from "../connection.ts";
import { type RemoteOptions, wholeNumber } from "../options.ts";
import { print } from "../print.ts";
import { bytesFrom } from "../standard-input.ts";
import { readKeys } from "./kv-transfer.ts";

export async function get(
  key: string | undefined,
  options: RemoteOptions & { readonly recurse?: boolean },
): Promise<void> {
  if (options.recurse) return getAll(key ?? "", options);
  if (!key)
    throw new FabricError("CLI_USAGE", "missing required argument 'key'; name one, or add --recurse for all");
  const client = connect(options);
  // `consul kv get` drops a leading slash.
  const value =
    (await client.kvGet(key)) ?? (/^\/./.test(key) ? await client.kvGet(key.slice(1)) : undefined);
  if (!value) throw noSuchKey("get", key);
  if (options.json) return print(options, { key, value: value.toString("base64") }, () => "");
  process.stdout.write(process.stdout.isTTY ? `${printableLines(value.toString())}\n` : value);
}

/** Prints `key:value` lines, as Consul does. */
async function getAll(prefix: string, options: RemoteOptions): Promise<void> {
  const entries = await readKeys(connect(options), prefix);
  if (entries.length === 0) throw noSuchKey("get", prefix);
  if (options.json) {
    const shown = entries.map(({ key, value }) => ({ key, value }));
    return print(options, shown, () => "");
  }
  for (const { key, value } of entries) {
    const bytes = Buffer.from(value, "base64");
    const text = process.stdout.isTTY ? printableLines(bytes.toString()) : bytes;
    process.stdout.write(
      Buffer.concat([Buffer.from(`${printable(key)}:`), Buffer.from(text), Buffer.from("\n")]),
    );
  }
}

export async function put(
  key: string,
  value: string | undefined,
  options: RemoteOptions & { readonly cas?: string },
): Promise<void> {
  const cas =
    options.cas === undefined ? {} : { cas: wholeNumber("--cas", options.cas, 0, Number.MAX_SAFE_INTEGER) };
  const written = await connect(options).kvPut(key, await bytesFrom(value), cas);
  if (!written)
    throw new FabricError(
      "CLI_CONFLICT",
      `put key ${JSON.stringify(key)}: its ModifyIndex is not ${options.cas}; read the key again and retry`,
    );
  print(options, { key, written }, () => `wrote ${printable(key)}`);
}

export async function list(prefix: string | undefined, options: RemoteOptions): Promise<void> {
  const keys = await connect(options).kvKeys(prefix ?? "");
  if (options.json || keys.length > 0) print(options, keys, () => keys.map(printable).join("\n"));
}

export async function remove(
  key: string,
  options: RemoteOptions & ConfirmFlags & { readonly recurse?: boolean },
): Promise<void> {
  const { recurse = false } = options;
  // A script passes an empty prefix when its variable is not set, and its --yes was meant for another prefix.
  if (recurse && key === "")
    throw new FabricError("CLI_USAGE", "delete keys: an empty prefix would delete every key; name a prefix");
  const client = connect(options);
  // The API reports success for a key that does not exist.
  const keys = recurse ? await client.kvKeys(key) : (await client.kvGet(key)) === undefined ? [] : [key];
  if (keys.length === 0) throw noSuchKey("delete", key);
  const preview = {
    action: `delete the keys that begin with ${JSON.stringify(key)}`,
    text: listing(`This deletes ${count(keys.length, "key")}:`, keys),
    facts: { keys },
    needsYes: keys.some((each) => each !== key),
  };
  if (!(await confirm(options, preview))) return;
  await client.kvDelete(key, { recurse });
  print(options, { removed: key }, () => `deleted ${printable(key)}`);
}

function noSuchKey(action: string, key: string): FabricError {
  return new FabricError(
    "CLI_NOT_FOUND",
    `${action} key ${JSON.stringify(key)}: no such key; \`heddle kv ls\` lists the keys`,
  );
}
