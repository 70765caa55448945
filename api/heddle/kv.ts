/** `/v1/heddle/kv/…` and key history: features beyond Consul's key routes, for the same keys. */
import * as z from "zod";
import { FabricError } from "../../base/errors/index.ts";
import {
  type HistoryRule,
  historyAgeDefaultMs,
  historyVersionsDefault,
  type KvVersion,
  kvAt,
} from "../../registry/index.ts";
import { blockingRead, marked, type ReadContext } from "../blocking/blocking.ts";
import { type ApiResponse, empty } from "../http/request.ts";
import { json } from "../http/route.ts";
import { type Operation, operation } from "./operation.ts";
import { duration, readParameters, uint64, wholeNumber } from "./parameters.ts";
import { kvOf, kvShape, models } from "./shapes.ts";

const written = z.strictObject({ written: z.boolean(), revision: z.int() }).register(models, {
  id: "Written",
  description: "`revision` is the revision of the key, or that of the store if the write was refused.",
});

const versionShape = z
  .strictObject({
    revision: z.int(),
    action: z.enum(["put", "delete", "expire"]),
    at: z.iso.datetime(),
    value: z.base64().exactOptional(),
    flags: z.string().exactOptional(),
    lockIndex: z.int().exactOptional(),
    session: z.string().exactOptional(),
    ttlMs: z.int().exactOptional(),
  })
  .register(models, {
    id: "KvVersion",
    description: "Only versions with the action `put` have the fields of the key.",
  });

const ruleShape = z
  .strictObject({ prefix: z.string(), versions: z.int(), ageMs: z.number() })
  .register(models, { id: "HistoryRule" });

const atRevision = kvShape.omit({ createRevision: true }).register(models, { id: "KvAtRevision" });

const argument = { description: "Name of the key." };
const refusedWrite = { description: "`cas` did not match, so nothing was written.", schema: written };

export function kvOperations(context: ReadContext): readonly Operation[] {
  const answer = (
    call: Parameters<Operation["handle"]>[0],
    done: { succeeded: boolean; revision: number },
  ) => {
    const { succeeded, revision } = done;
    return json(call, { written: succeeded, revision }, {}, succeeded ? 200 : 409);
  };
  return [
    operation({
      id: "getKey",
      needs: "guarded",
      method: "GET",
      path: "/v1/heddle/kv/{key}",
      summary:
        "Reads a key. With `revision`, it returns the key as of that revision, without `createRevision`; this requires a history rule for the key.",
      argument,
      query: z.strictObject({ ...readParameters, revision: wholeNumber }),
      answers: { 200: { description: "The key.", schema: z.union([kvShape, atRevision]) } },
      handle: async (call, { query }): Promise<ApiResponse> => {
        const { rest: key } = call;
        if (query.revision !== undefined) {
          const found = kvAt(context.reads(call), key, query.revision);
          if (!found) throw noKey(key, `at revision ${query.revision}`);
          const entry = { ...found.record, createIndex: 0, modifyIndex: found.revision };
          const { createRevision: _, ...shape } = kvOf(entry);
          return json(call, shape);
        }
        return blockingRead(
          context,
          call,
          { kind: "kv", key },
          (headers, reads) => {
            const entry = reads.kv(key);
            if (!entry) throw noKey(key, "");
            return json(call, kvOf(entry), headers);
          },
          [],
        );
      },
    }),
    operation({
      id: "putKey",
      needs: "guarded",
      method: "PUT",
      path: "/v1/heddle/kv/{key}",
      summary:
        "Writes a key. With `ttl`, the key expires that long after its last write; repeating the write renews it. A write without `ttl` removes the TTL.",
      argument,
      query: z.strictObject({ ttl: duration, cas: wholeNumber, flags: uint64 }),
      body: "bytes",
      answers: { 200: { description: "The write is on disk.", schema: written }, 409: refusedWrite },
      handle: async (call, { query: { ttl, cas, flags } }) => {
        const options = {
          ...(ttl !== undefined && { ttlMs: ttl }),
          ...(cas !== undefined && { cas }),
          ...(flags !== undefined && { flags }),
        };
        const done = await context.writes(call).kvPut(call.rest, call.request.body, options);
        const revision = context.reads(call).kv(call.rest)?.modifyIndex ?? done.revision;
        return answer(call, done.succeeded ? { ...done, revision } : done);
      },
    }),
    operation({
      id: "deleteKey",
      needs: "guarded",
      method: "DELETE",
      path: "/v1/heddle/kv/{key}",
      summary: "Deletes a key. Deleting a missing key succeeds.",
      argument,
      query: z.strictObject({ cas: wholeNumber }),
      answers: {
        200: { description: "The key does not exist any more.", schema: written },
        409: refusedWrite,
      },
      handle: async (call, { query: { cas } }) =>
        answer(call, await context.writes(call).kvDelete(call.rest, cas === undefined ? {} : { cas })),
    }),
    operation({
      id: "keyHistory",
      needs: "guarded",
      method: "GET",
      path: "/v1/heddle/history/{key}",
      summary: "Lists the versions of a key that its history rule keeps, newest first.",
      argument,
      query: z.strictObject(readParameters),
      answers: {
        200: {
          description: "Versions; an empty list without a history rule.",
          schema: z.array(versionShape),
        },
      },
      handle: (call) =>
        blockingRead(context, call, { kind: "kv", key: call.rest }, (headers, reads) =>
          json(call, reads.history.versions(call.rest).map(versionOf).toReversed(), headers),
        ),
    }),
    operation({
      id: "listHistoryRules",
      needs: "guarded",
      method: "GET",
      path: "/v1/heddle/history-rules",
      summary: "Lists the history rules.",
      answers: { 200: { description: "Rules, sorted by prefix.", schema: z.array(ruleShape) } },
      handle: (call) => {
        const reads = context.reads(call);
        return marked(json(call, reads.history.rules()), reads);
      },
    }),
    operation({
      id: "putHistoryRule",
      needs: "guarded",
      method: "PUT",
      path: "/v1/heddle/history-rules/{prefix}",
      summary:
        "Keeps a history of all keys under a prefix from now on. If several rules match a key, the one with the longest prefix applies.",
      argument: { description: "Key prefix; empty for all keys.", mayBeEmpty: true },
      query: z.strictObject({
        versions: wholeNumber.describe(
          `Number of versions to keep per key. Default: ${historyVersionsDefault}.`,
        ),
        age: duration.describe("How long to keep a version after the next one replaced it. Default: 168h."),
      }),
      answers: { 200: { description: "The rule.", schema: ruleShape } },
      handle: async (call, { query }) => {
        const { versions = historyVersionsDefault, age: ageMs = historyAgeDefaultMs } = query;
        const rule: HistoryRule = { prefix: call.rest, versions, ageMs };
        await context.writes(call).putHistoryRule(rule);
        return json(call, rule);
      },
    }),
    operation({
      id: "deleteHistoryRule",
      needs: "guarded",
      method: "DELETE",
      path: "/v1/heddle/history-rules/{prefix}",
      summary: "Deletes a history rule. The versions that it kept are removed within a minute.",
      argument: { description: "Key prefix; empty for all keys.", mayBeEmpty: true },
      answers: { 204: { description: "The rule does not exist any more." } },
      handle: async (call) => {
        await context.writes(call).deleteHistoryRule(call.rest);
        return empty(204);
      },
    }),
  ];
}

export type KvVersionShape = z.infer<typeof versionShape>;

function versionOf(version: KvVersion): KvVersionShape {
  const { revision, action, atMs } = version;
  const at = new Date(atMs).toISOString();
  if (version.action !== "put") return { revision, action, at };
  const {
    key: _,
    createRevision: __,
    modifyRevision: ___,
    ...shape
  } = kvOf({
    ...version.record,
    createIndex: 0,
    modifyIndex: revision,
  });
  return { revision, action, at, ...shape };
}

function noKey(key: string, when: string): FabricError {
  return new FabricError(
    "REGISTRY_KEY_NOT_FOUND",
    `read ${JSON.stringify(key)}: no such key ${when}`.trimEnd(),
    { details: { key } },
  );
}
