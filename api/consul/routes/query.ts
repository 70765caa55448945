/**
 * `/v1/query…`: prepared queries, which store a query for a service under a name, so that it can be changed in one
 * place.
 */
import { canonicalUuid, isUuid, queryTopic, runQuery } from "../../../registry/index.ts";
import { isNamed } from "../../access/guarded-reads.ts";
import type { RouteBackends } from "../../access/route-backends.ts";
import { blockingRead, marked, type ReadContext, readHeaders } from "../../blocking/blocking.ts";
import { jsonAroundList, jsonList } from "../../blocking/json-list.ts";
import { assertDatacenter, readMode, refuseUnsupported } from "../../blocking/read-mode.ts";
import { BodyFields } from "../../http/body-fields.ts";
import { originOf } from "../../http/origin.ts";
import { type ApiResponse, empty, plainText } from "../../http/request.ts";
import { type Call, json, type Route } from "../../http/route.ts";
import { addressedInstance } from "../json/addressed.ts";
import { instanceJson } from "../json/consul-json.ts";
import { queryJson, readQuery } from "../json/query-json.ts";

export function queryRoutes(context: ReadContext, backends: RouteBackends): readonly Route[] {
  const { registry, random } = context;

  const assertWrite = ({ query }: Call) => {
    refuseUnsupported(query);
    assertDatacenter(query, registry.datacenter);
  };

  const create = async (call: Call) => {
    assertWrite(call);
    const body = BodyFields.parse(call.request.body);
    const wished = canonicalUuid(body.text("id") ?? "");
    const ID = await context.writes(call).createQuery(readQuery(body), isUuid(wished) ? wished : undefined);
    const changed = `query ${ID} has a new ID: a given one must be an unused UUID, and needs operator = "write"`;
    const warnings = [...(wished === "" || wished === ID ? [] : [changed]), ...tokenWarnings(ID, body)];
    return json(call, { ID }, context.warnings.headers(warnings));
  };

  const list = (call: Call) =>
    blockingRead(context, call, { kind: "queries" }, (headers, reads) =>
      jsonList(call, reads.queries(), queryJson, headers),
    );

  const read = (call: Call) => {
    const verb = /^(.*)\/(execute|explain)$/.exec(call.rest);
    if (verb?.[2] === "execute") return execute(call, verb[1] ?? "");
    if (verb) return explain(call, verb[1] ?? "");
    return blockingRead(context, call, { kind: "queries" }, (headers, reads) => {
      const found = reads.query(canonicalUuid(call.rest));
      return found ? json(call, [queryJson(found)], headers) : plainText(404, "Query not found", headers);
    });
  };

  const update = async (call: Call) => {
    assertWrite(call);
    const id = canonicalUuid(call.rest);
    const body = BodyFields.parse(call.request.body);
    await context.writes(call).updateQuery(id, readQuery(body));
    return empty(200, context.warnings.headers(tokenWarnings(id, body)));
  };

  const remove = async (call: Call) => {
    assertWrite(call);
    await context.writes(call).deleteQuery(canonicalUuid(call.rest));
    return empty();
  };

  const execute = (call: Call, nameOrId: string): ApiResponse => {
    const mode = readMode(call.query, registry.datacenter);
    const limit = Number(call.query.uint("limit", "Invalid limit") ?? 0n);
    const connect = call.query.flag("connect", "Invalid value for ?connect");
    const resolved = context.reads(call).resolveQuery(nameOrId);
    if (!resolved) return plainText(404, "Query not found");
    const effective = connect ? { ...resolved, connect } : resolved;
    const { remote, query, failovers } = backends.targetOf(call, effective);
    const reads = remote?.reads ?? context.reads(call);
    const near = call.query.get("near");
    const instances = runQuery(reads, query, {
      near,
      source: originOf(call, context.node),
      random,
    });
    const headers = readHeaders(context, registry.indexOf(queryTopic(query)), mode);
    const shown = instances.slice(0, limit || instances.length).map(addressedInstance(reads));
    const answer = (Nodes: readonly unknown[]) => ({
      Service: query.service,
      Nodes,
      DNS: queryJson(query).DNS,
      Datacenter: reads.datacenter,
      Failovers: failovers,
    });
    return marked(
      jsonAroundList(call, answer, shown, instanceJson, { ...headers, ...remote?.headers }),
      reads,
    );
  };

  const explain = (call: Call, nameOrId: string) => {
    const mode = readMode(call.query, registry.datacenter);
    const headers = readHeaders(context, registry.indexOf({ kind: "queries" }), mode);
    const query = context.reads(call).resolveQuery(nameOrId);
    if (query && isNamed(query)) call.rights().assert("query", query.name, "read");
    return query ? json(call, { Query: queryJson(query) }, headers) : plainText(404, "Query not found");
  };

  return [
    { path: "/v1/query", methods: { GET: list, POST: create } },
    { path: "/v1/query/*", methods: { GET: read, PUT: update, DELETE: remove } },
  ];
}

/** Consul runs a query with the rights of its stored token, which lends them to every client. */
function tokenWarnings(id: string, body: BodyFields): readonly string[] {
  if (!body.text("token")) return [];
  return [
    `query ${id} is stored without its Token: let its clients, or for DNS the agent's token, read the service and its nodes`,
  ];
}
