/** Requests to an API of Consul's form. Both sides of a move have one, so most entries are copied by the same code in both directions. */
import { isDeepStrictEqual } from "node:util";
import type * as z from "zod";
import { FabricError } from "../../base/errors/index.ts";

export interface Answer {
  readonly status: number;
  /** Names in lower case. */
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  readonly text: string;
}

export interface ConsulApi {
  /** `Consul` or `Heddle`. */
  readonly name: string;
  /** Returns every response, whatever its status. @param token replaces the API's own. @throws MOVE_CONSUL_UNREACHABLE */
  request(method: string, path: string, body?: string | Uint8Array, token?: string): Promise<Answer>;
}

export type Json = Readonly<Record<string, unknown>>;

/** Refuses a list from which ACLs have removed entries. @throws MOVE_REQUEST_REFUSED, MOVE_CONSUL_UNREACHABLE */
export async function read<T>(api: ConsulApi, path: string, shape: z.ZodType<T>): Promise<T> {
  const { text } = assertWhole(api, path, await api.request("GET", path));
  try {
    return shape.parse(JSON.parse(text));
  } catch (cause) {
    throw new FabricError(
      "MOVE_REQUEST_REFUSED",
      `read ${path} of ${api.name}: the answer has an unknown form`,
      {
        fix: "check that the address is that of Consul 1.7 or later",
        cause,
      },
    );
  }
}

/** @throws MOVE_REQUEST_REFUSED, MOVE_CONSUL_UNREACHABLE */
export async function write(api: ConsulApi, method: string, path: string, body?: Json, token?: string) {
  return assertWhole(api, path, await api.request(method, path, body && JSON.stringify(body), token));
}

export const tokenFix =
  "repeat the set-up of this host with another CONSUL_HTTP_TOKEN: a server needs global-management, a node only agent:read, node:write and service:write";

/** @param expected a status that is no refusal, besides 200. @throws MOVE_REQUEST_REFUSED */
export function assertWhole(api: ConsulApi, path: string, answer: Answer, expected = 200): Answer {
  const { status, headers, text } = answer;
  const isFiltered = headers["x-consul-results-filtered-by-acls"] === "true";
  if ((status === 200 || status === expected) && !isFiltered) return answer;
  const reason = isFiltered ? "ACLs have removed entries from the answer" : text.trim().slice(0, 300);
  throw new FabricError(
    "MOVE_REQUEST_REFUSED",
    `ask ${api.name} for ${path.replace(/\?.*/s, "")}: ${reason || `status ${status}`}`,
    { details: { status, reason }, ...((isFiltered || status === 403) && { fix: tokenFix }) },
  );
}

export function pick(json: Json, ...fields: readonly string[]): Json {
  return Object.fromEntries(fields.flatMap((field) => (json[field] == null ? [] : [[field, json[field]]])));
}

/** Compares as Go does, for which a missing field equals one with the zero value. */
export function isSame(one: Json, other: Json): boolean {
  return isDeepStrictEqual(withoutZeros(one), withoutZeros(other));
}

/** Returns undefined for a zero value. The values of metadata stay, because an empty one differs from none. */
export function withoutZeros(value: unknown, field = ""): unknown {
  if (typeof value !== "object" || value === null) return value || undefined;
  if (Array.isArray(value))
    return value.length > 0 ? value.map((item) => withoutZeros(item) ?? item) : undefined;
  const fields = Object.entries(value)
    .map(([name, item]) => [name, field.endsWith("Meta") ? item : withoutZeros(item, name)] as const)
    .filter(([, item]) => item !== undefined);
  return fields.length > 0 ? Object.fromEntries(fields) : undefined;
}

/** The fields of a service that both sides store, at an agent and in the catalog. */
export const serviceFields = [
  "ID",
  "Service",
  "Tags",
  "Address",
  "Port",
  "Ports",
  "Meta",
  "Weights",
  "TaggedAddresses",
  "EnableTagOverride",
  "SocketPath",
  "Locality",
] as const;
