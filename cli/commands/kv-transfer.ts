/**
 * `heddle kv export | import`: keys as JSON, in the form of `consul kv export`. Flags are unsigned 64-bit numbers, so they
 * are read from their digits.
 */

import { existsSync } from "node:fs";
import { type ApiClient, assertDone, isFiltered } from "../../api/index.ts";
import { FabricError, isFabricError, messageOf } from "../../base/errors/index.ts";
import { importBytesMax, printable, printableJson, withoutMark } from "../../base/files/index.ts";
import { count } from "../../base/text/index.ts";
import { connect, scopeQuery } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { keepPrivate, print } from "../print.ts";
import { textFrom } from "../standard-input.ts";

interface ExportedKey {
  readonly key: string;
  readonly flags: bigint;
  /** Base64. */
  readonly value: string;
  /** The namespace and partition in an export of Consul Enterprise, as a query. */
  readonly scope?: string;
}

const writesAtOnce = 8;

export async function exportKeys(prefix: string | undefined, options: RemoteOptions): Promise<void> {
  const keys = await readKeys(connect(options), prefix ?? "", "all");
  const entries = keys.map(
    ({ key, flags, value }) =>
      `\t{\n\t\t"key": ${printableJson(key)},\n\t\t"flags": ${flags},\n\t\t"value": ${JSON.stringify(value)}\n\t}`,
  );
  keepPrivate();
  process.stdout.write(entries.length === 0 ? "[]\n" : `[\n${entries.join(",\n")}\n]\n`);
}

/**
 * As in Consul's commands, `/` means all keys, and `/app` means `app`, unless keys do start with `/app`.
 * @throws REGISTRY_PERMISSION_DENIED if the token may read none of the keys, or if `all` are needed and it may read only some
 */
export async function readKeys(
  client: ApiClient,
  prefix: string,
  need?: "all",
): Promise<readonly ExportedKey[]> {
  const path = `/v1/kv/${encodeURIComponent(prefix === "/" ? "" : prefix)}?recurse`;
  const response = await client.exchange("GET", path);
  if (need && isFiltered(response))
    throw new FabricError("REGISTRY_PERMISSION_DENIED", "export keys: the token may not read all of them", {
      fix: "name a prefix that it may read, or set HEDDLE_TOKEN to another token",
    });
  if (response.status !== 404) return parseKeys("the API's answer", assertDone(response).body.toString());
  if (prefix.startsWith("/")) return readKeys(client, prefix.slice(1), need);
  // Beside tenants, a list does not tell that it was filtered. The read of one key is refused, whether or not it exists.
  await client.kvGet(prefix || "-");
  return [];
}

/** Checks the whole text before the first write. */
export async function importKeys(
  data: string | undefined,
  options: RemoteOptions & { readonly prefix?: string },
): Promise<void> {
  const { prefix = "" } = options;
  if (data !== undefined && data !== "-" && existsSync(data))
    throw unusable("the keys to import", `${data} is a file name; write @${data}`);
  const keys = parseKeys("the keys to import", withoutMark(await textFrom(data, importBytesMax)));
  const client = connect(options);
  const waiting = keys.values();
  let written = 0;
  const work = async () => {
    for (const { key, flags, value, scope } of waiting) {
      const path = `/v1/kv/${encodeURIComponent(prefix + key)}?flags=${flags}${scope ? `&${scope}` : ""}`;
      await client.send("PUT", path, Buffer.from(value, "base64"));
      written++;
    }
  };
  const results = await Promise.allSettled(Array.from({ length: writesAtOnce }, work));
  const failure = results.find((result) => result.status === "rejected");
  if (failure) throw incomplete(failure.reason, written, keys.length);
  const names = keys.map(({ key }) => prefix + key);
  print(options, { imported: names }, () => `imported ${count(written, "key")}`);
}

function incomplete(cause: unknown, written: number, all: number): unknown {
  if (!isFabricError(cause)) return cause;
  const state = `${written} of ${all} keys are written; import again to write all`;
  return new FabricError(cause.code, `${cause.message}; ${state}`, { cause, details: cause.details });
}

/** Reads entries of exports, and those of the API. Names match in any case. @throws CLI_USAGE */
export function parseKeys(what: string, text: string): readonly ExportedKey[] {
  const entries = parse(what, text);
  if (!Array.isArray(entries)) throw unusable(what, "expected a list, as `heddle kv export` prints it");
  return entries.map((entry: unknown, at) => {
    const fields = new Map(Object.entries(entry ?? {}).map(([name, value]) => [name.toLowerCase(), value]));
    const key = fields.get("key");
    const value = fields.get("value") ?? "";
    const flags = fields.has("flags") ? fields.get("flags") : 0n;
    const where = `entry ${at + 1}`;
    if (typeof key !== "string" || key === "") throw unusable(what, `${where} has no key`);
    if (typeof value !== "string" || !/^[A-Za-z0-9+/]*={0,2}$/.test(value))
      throw unusable(what, `the value of ${printable(key)} is not base64`);
    if (typeof flags !== "bigint")
      throw unusable(what, `the flags of ${printable(key)} are not a whole number`);
    const scope = scopeQuery(fields.get("namespace"), fields.get("partition"));
    return { key, value, flags, ...(scope && { scope }) };
  });
}

function parse(what: string, text: string): unknown {
  // The digits of a number are in the third argument, which TypeScript's library lacks.
  const exact = (name: string, value: unknown, context?: { readonly source?: string }) =>
    name.toLowerCase() === "flags" && /^\d+$/.test(context?.source ?? "")
      ? BigInt(context?.source ?? 0)
      : value;
  try {
    return JSON.parse(text, exact);
  } catch (cause) {
    throw unusable(what, messageOf(cause));
  }
}

function unusable(what: string, why: string): FabricError {
  return new FabricError("CLI_USAGE", `read ${what}: ${why}`);
}
