/**
 * `/v1/kv/<key>`: the key/value store with Consul's rules. The index of a single key is its ModifyIndex. A missing
 * key is 404 with an empty body and the headers of a read. A read of `a//b` finds `a/b`, as in Consul, unless keys have that very name.
 */

import { FabricError } from "../../../base/errors/index.ts";
import { canonicalUuid, type KvEntry, type KvPutOptions, registryLimits } from "../../../registry/index.ts";
import type { ContentReads } from "../../access/guarded-reads.ts";
import { blockingRead, type ReadContext } from "../../blocking/blocking.ts";
import { jsonList, jsonTextList } from "../../blocking/json-list.ts";
import { assertDatacenter, refuseUnsupported } from "../../blocking/read-mode.ts";
import { cleanPath } from "../../http/clean-path.ts";
import { badRequest, type Query } from "../../http/query.ts";
import { type ApiResponse, empty, pathOf } from "../../http/request.ts";
import { argument, type Call, json, type Route } from "../../http/route.ts";
import { kvEntryJson } from "../json/kv-json.ts";

/** The registry has the same limit; it is checked here to use Consul's error text. */
export function kvRoutes(
  context: ReadContext,
  valueBytesMax: number = registryLimits.kvValueBytesMax,
): readonly Route[] {
  const methods: Route["methods"] = {
    GET: (call) => read(context, call),
    PUT: (call) => write(context, call, valueBytesMax),
    DELETE: (call) => remove(context, call),
  };
  // Without the trailing slash, the path means the empty key.
  return ["/v1/kv/*", "/v1/kv"].map((path) => ({ path, methods }));
}

function read(context: ReadContext, call: Call): ApiResponse | Promise<ApiResponse> {
  const { query, request, rest: given } = call;
  const isTree = query.has("recurse") || query.has("keys");
  if (!isTree) argument(call, "Missing key name");
  const answer = (key: string, headers: Record<string, string>, reads: ContentReads) => {
    if (query.has("keys")) return listKeys(reads, call, key, headers);
    if (isTree) return list(reads.kvList(key), call, headers);
    const entry = reads.kv(key);
    if (!entry) return empty(404, headers);
    return query.has("raw") ? raw(entry, headers) : list([entry], call, headers);
  };
  const path = pathOf(request.target);
  // Encoded slashes mean exactly that key.
  const clean = cleanPath(path) === path ? given : cleanPath(`/${given}`).slice(1);
  const isStored = (reads: ContentReads) =>
    isTree
      ? reads.kvKeys(given).length > 0
      : call.rights().allows("key", given, "read") && reads.kv(given) !== undefined;
  if (clean === given || isStored(context.reads(call))) {
    const topic = isTree
      ? ({ kind: "kvPrefix", prefix: given } as const)
      : ({ kind: "kv", key: given } as const);
    return blockingRead(context, call, topic, (headers, reads) => answer(given, headers, reads));
  }
  // A key may appear under either name.
  const prefix = given.slice(0, `/${given}`.search(/\/\.?\//));
  return blockingRead(context, call, { kind: "kvPrefix", prefix }, (headers, reads) =>
    answer(isStored(reads) ? given : clean, headers, reads),
  );
}

function list(entries: readonly KvEntry[], call: Call, headers: Record<string, string>): ApiResponse {
  return entries.length === 0 ? empty(404, headers) : jsonTextList(call, entries, kvEntryJson, headers);
}

/** Returns an empty list for the whole store, and 404 for a prefix without keys. */
function listKeys(
  reads: ContentReads,
  call: Call,
  prefix: string,
  headers: Record<string, string>,
): ApiResponse {
  const { query } = call;
  const keys = reads.kvKeys(prefix, query.get("separator") || query.get("seperator"));
  return keys.length === 0 && prefix !== ""
    ? empty(404, headers)
    : jsonList(call, keys, (key) => key, headers);
}

/** Prevents browsers from executing stored content. */
function raw(entry: KvEntry, headers: Record<string, string>): ApiResponse {
  const guard = { "X-Content-Type-Options": "nosniff", "Content-Security-Policy": "sandbox" };
  return { status: 200, headers: { "Content-Type": "text/plain", ...headers, ...guard }, body: entry.value };
}

async function write(context: ReadContext, call: Call, valueBytesMax: number): Promise<ApiResponse> {
  const { query, request } = call;
  const key = argument(call, "Missing key name");
  assertWrite(query, context.registry.datacenter, ["cas", "acquire", "release"]);
  const flags = query.uint("flags", "Invalid flags");
  const cas = casOf(query);
  if (request.body.length > valueBytesMax) {
    throw new FabricError(
      "REGISTRY_VALUE_TOO_LARGE",
      `Request body(${request.body.length} bytes) too large, max size: ${valueBytesMax} bytes. See limits.kv-value-size.`,
    );
  }
  const options = {
    ...(flags !== undefined && { flags }),
    ...(cas !== undefined && { cas }),
    ...(query.has("acquire") && { acquire: canonicalUuid(query.get("acquire")) }),
    ...(query.has("release") && { release: canonicalUuid(query.get("release")) }),
  };
  if (!context.registry.isAlwaysCurrent && !call.rights().isUnfiltered) {
    if (await putOnCondition(context, call, key, options)) return json(call, true);
    await context.registry.barrier();
  }
  const { succeeded } = await context.writes(call).kvPut(key, request.body, options);
  return json(call, succeeded);
}

/** Saves the confirmation of the rights, because the store compares their records in the write itself. */
async function putOnCondition(
  context: ReadContext,
  call: Call,
  key: string,
  options: KvPutOptions,
): Promise<boolean> {
  const rights = call.rights();
  const onlyIf = rights.basis;
  if (!onlyIf || !rights.allows("key", key, "write")) return false;
  return (await context.writes(call).kvPut(key, call.request.body, { ...options, onlyIf })).succeeded;
}

async function remove(context: ReadContext, call: Call): Promise<ApiResponse> {
  const { query, rest } = call;
  assertWrite(query, context.registry.datacenter, ["recurse", "cas"]);
  if (query.has("recurse")) {
    const { succeeded } = await context.writes(call).kvDeleteTree(rest);
    return json(call, succeeded);
  }
  const cas = casOf(query);
  const key = argument(call, "Missing key name");
  const { succeeded } = await context.writes(call).kvDelete(key, cas === undefined ? {} : { cas });
  return json(call, succeeded);
}

function casOf(query: Query): number | undefined {
  const cas = query.uint("cas", "Invalid cas index");
  // An unset shell variable must not make the write unconditional.
  if (cas === undefined && query.has("cas")) throw badRequest("Invalid cas index");
  return cas === undefined ? undefined : Number(cas);
}

function assertWrite(query: Query, datacenter: string, exclusive: readonly string[]): void {
  if (query.text === "") return;
  if (exclusive.filter((name) => query.has(name)).length > 1)
    throw badRequest(`Conflicting flags: ${query.text}`);
  refuseUnsupported(query);
  assertDatacenter(query, datacenter);
}
