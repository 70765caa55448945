/**
 * Edits the key `dns` in the text of an engine's daemon.json, and keeps the user's layout. Pure. An edit of the text is used
 * only if it parses to the intended settings; otherwise the whole file is rewritten.
 *
 * Source: https://docs.docker.com/reference/cli/dockerd/#daemon-configuration-file
 */
import { isDeepStrictEqual } from "node:util";
import { FabricError, messageOf } from "../../../base/errors/index.ts";
import { withoutMark } from "../../../base/files/index.ts";
import { parseJson } from "../../../base/text/index.ts";

interface Settings {
  readonly dns?: readonly string[] | null;
  readonly "default-network-opts"?: { readonly bridge?: Readonly<Record<string, string>> };
}

/** Returns the options that each new bridge network gets. @throws DOCKER_CONFIG_INVALID */
export function bridgeDefaultsIn(text: string, path: string): Readonly<Record<string, string>> {
  return settingsIn(text, path)["default-network-opts"]?.bridge ?? {};
}

/** Returns the name servers in their order. @throws DOCKER_CONFIG_INVALID */
export function serversIn(text: string, path: string): readonly string[] {
  return settingsIn(text, path).dns ?? [];
}

/** Returns the text with these name servers, and without the key if there is none. @throws DOCKER_CONFIG_INVALID */
export function withServers(text: string, path: string, servers: readonly string[]): string {
  const { dns: _, ...others } = settingsIn(text, path);
  const intended = servers.length > 0 ? { dns: servers, ...others } : others;
  const entry = `"dns": ${JSON.stringify(servers).replaceAll(",", ", ")}`;
  const edits =
    servers.length > 0
      ? [
          text.replace(/"dns"\s*:\s*\[[^\]]*\]/, () => entry),
          text.replace(/\{(\s*)(?=")/, (_, gap) => `{${gap}${entry},${gap}`),
        ]
      : [text.replace(/"dns"\s*:\s*\[[^\]]*\]\s*,\s*/, ""), text.replace(/,\s*"dns"\s*:\s*\[[^\]]*\]/, "")];
  const fitting = edits.find(
    (edit) => edit.split('"dns"').length <= 2 && isDeepStrictEqual(parseJson(withoutMark(edit)), intended),
  );
  if (fitting !== undefined) return fitting;
  const { dns: __, ...exact } = JSON.parse(withoutMark(text).trim() || "{}", keepDigits) as Settings;
  return `${JSON.stringify({ ...(servers.length > 0 && { dns: servers }), ...exact }, undefined, 2)}\n`;
}

/** Limits such as `default-ulimits` have 64 bits, which a number would round. */
function keepDigits(_: string, value: unknown, context?: { readonly source?: string }): unknown {
  const { rawJSON } = JSON as JSON & { rawJSON(text: string): unknown };
  return typeof value === "number" && context?.source ? rawJSON(context.source) : value;
}

function settingsIn(text: string, path: string): Settings {
  const invalid = (why: string) =>
    new FabricError(
      "DOCKER_CONFIG_INVALID",
      `read ${path}: ${why}; correct the file, because Docker refuses it too`,
    );
  let value: unknown;
  try {
    value = JSON.parse(withoutMark(text).trim() || "{}");
  } catch (error) {
    throw invalid(`it is not JSON (${messageOf(error)})`);
  }
  if (typeof value !== "object" || value === null || Array.isArray(value))
    throw invalid("it is not a JSON object");
  const dns = (value as Settings).dns ?? [];
  if (!Array.isArray(dns) || dns.some((server) => typeof server !== "string"))
    throw invalid('"dns" is not a list of addresses');
  return value;
}
