/**
 * `/v1/session/…`: sessions, which lock keys. For an unknown session, reads return an empty list, and only `renew`
 * returns 404.
 */
import { canonicalUuid, livenessCheckId, type SessionEntry, type Topic } from "../../../registry/index.ts";
import type { ContentReads } from "../../access/guarded-reads.ts";
import type { SelfInfo } from "../../agent/agent-backend.ts";
import { blockingRead, type ReadContext } from "../../blocking/blocking.ts";
import { jsonList } from "../../blocking/json-list.ts";
import { assertDatacenter, refuseUnsupported } from "../../blocking/read-mode.ts";
import { BodyFields } from "../../http/body-fields.ts";
import { type ApiHandler, changed } from "../../http/request.ts";
import { argument, type Call, json, type Route } from "../../http/route.ts";
import { readSession, sessionJson } from "../json/session-json.ts";

export function sessionRoutes(context: ReadContext, self: SelfInfo): readonly Route[] {
  const { registry } = context;

  const create = async (call: Call) => {
    assertWrite(call);
    const spec = readSession(bodyOf(call), self.node, [livenessCheckId]);
    if (!registry.isAlwaysCurrent) {
      // Saves the confirmation, because the store compares the records of the rights in the write itself.
      const onlyIf = call.rights().isUnfiltered ? [] : call.rights().basis;
      const id = onlyIf && (await context.writes(call).createSessionIf(spec, onlyIf));
      if (id !== undefined) return json(call, { ID: id });
      await registry.barrier();
    }
    return json(call, { ID: await context.writes(call).createSession(spec) });
  };

  const destroy = async (call: Call) => {
    assertWrite(call);
    await context.writes(call).endSession(sessionIdOf(call));
    return json(call, true);
  };

  const renew = async (call: Call) => {
    assertWrite(call);
    return json(call, [sessionJson(await context.writes(call).renewSession(sessionIdOf(call)))]);
  };

  const read = (
    call: Call,
    topic: Topic,
    sessions: (reads: ContentReads) => readonly (SessionEntry | undefined)[],
  ) =>
    blockingRead(context, call, topic, (headers, reads) =>
      jsonList(
        call,
        sessions(reads).filter((session) => session !== undefined),
        sessionJson,
        headers,
      ),
    );

  const info = (call: Call) => {
    const id = sessionIdOf(call);
    return read(call, { kind: "session", id }, (reads) => [reads.session(id)]);
  };

  const ofNode = (call: Call) => {
    const node = argument(call, "Missing node name");
    return read(call, { kind: "nodeSessions", node }, (reads) => reads.sessionsOfNode(node));
  };

  const assertWrite = ({ query }: Call) => {
    refuseUnsupported(query);
    assertDatacenter(query, registry.datacenter);
  };

  return [
    { path: "/v1/session/create", methods: { PUT: create } },
    { path: "/v1/session/destroy/*", methods: { PUT: destroy } },
    { path: "/v1/session/renew/*", methods: { PUT: renew } },
    { path: "/v1/session/info/*", methods: { GET: info } },
    { path: "/v1/session/node/*", methods: { GET: ofNode } },
    {
      path: "/v1/session/list",
      methods: { GET: (call) => read(call, { kind: "sessions" }, (reads) => reads.sessions()) },
    },
  ];
}

/** For agents: adds the agent's node to a session without one, because only the agent knows it. */
export function forwardedSessionRoute(forward: ApiHandler, self: SelfInfo): Route {
  const create = ({ request }: Call) => {
    const text = Buffer.from(request.body).toString();
    if (text.trim() === "")
      return forward(changed(request, { body: Buffer.from(JSON.stringify({ Node: self.node })) }));
    if (BodyFields.parse(request.body).text("node")) return forward(request);
    const body = Object.entries(JSON.parse(text) as object).filter(([name]) => name.toLowerCase() !== "node");
    const named = { ...Object.fromEntries(body), Node: self.node };
    return forward(changed(request, { body: Buffer.from(JSON.stringify(named)) }));
  };
  return { path: "/v1/session/create", methods: { PUT: create } };
}

function sessionIdOf(call: Call): string {
  return canonicalUuid(argument(call, "Missing session"));
}

/** The body may be absent. */
function bodyOf({ request }: Call): BodyFields {
  return request.body.length === 0 ? BodyFields.of({}, "") : BodyFields.parse(request.body);
}
