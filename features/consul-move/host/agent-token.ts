/**
 * The tokens of this host's Consul agent, such as the one for DNS (`acl.tokens.dns`, since 1.17). No route shows them, so they come from
 * Consul's files: a persisted token wins, and then the last configuration file that has one.
 */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { type HclValue, isHclBody, parseHcl, withoutMark } from "../../../base/files/index.ts";

const fileBytesMax = 1024 * 1024;
const depthMax = 32;

/** @param persistedIn Consul's data directory, if it persists tokens. Returns undefined if no readable file has a token. */
export function readAgentToken(
  kind: "dns" | "agent_recovery" | "agent_master",
  configDir: string | undefined,
  persistedIn: string | undefined,
): string | undefined {
  const names =
    configDir === undefined ? [] : readdirSync(configDir).filter((name) => /\.(?:hcl|json)$/.test(name));
  const configured = names
    .sort()
    .flatMap((name) => valuesIn(join(configDir ?? "", name), ["acl", "tokens", kind]));
  const persisted = persistedIn === undefined ? [] : valuesIn(join(persistedIn, "acl-tokens.json"), [kind]);
  const token = persisted.at(-1) || configured.at(-1);
  return typeof token === "string" && /^[\x21-\x7e]{1,128}$/.test(token) ? token : undefined;
}

function valuesIn(file: string, path: readonly string[]): readonly HclValue[] {
  try {
    const stats = statSync(file);
    if (!stats.isFile() || stats.size > fileBytesMax) return [];
    const fail = (_line: number, why: string) => new Error(why);
    return valuesAt(parseHcl(withoutMark(readFileSync(file, "utf8")), { depthMax, fail }), path);
  } catch {
    // The file is missing, or Consul could not have started with it.
    return [];
  }
}

function valuesAt(value: HclValue, path: readonly string[]): readonly HclValue[] {
  if (path.length === 0) return [value];
  if (Array.isArray(value)) return (value as readonly HclValue[]).flatMap((item) => valuesAt(item, path));
  if (!isHclBody(value)) return [];
  return value.entries.flatMap((entry) =>
    entry.name === path[0] ? valuesAt(entry.value, path.slice(1)) : [],
  );
}
