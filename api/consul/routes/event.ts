/**
 * `/v1/event/…`: user events. The servers store them instead of using gossip, so every agent lists them in the same order.
 * A list has only the events whose filters match the node that received the request.
 *
 * The index of a list is derived from its newest event, and does not grow. `consul watch` uses it to find the last event
 * that it has handled. A query therefore blocks while its index is equal to that of the list.
 */

import type { Clock } from "../../../base/clock/index.ts";
import { messageOf } from "../../../base/errors/index.ts";
import { type EventEntry, isReceiver, LinearRegex } from "../../../registry/index.ts";
import type { ContentReads } from "../../access/guarded-reads.ts";
import { blockingRead, filterOf, type ReadContext } from "../../blocking/blocking.ts";
import { jsonList } from "../../blocking/json-list.ts";
import { boundedWaitMs } from "../../blocking/long-polls.ts";
import { assertDatacenter, readMode, refuseUnsupported } from "../../blocking/read-mode.ts";
import { badRequest, Query } from "../../http/query.ts";
import { argument, type Call, json, type Route } from "../../http/route.ts";

const topic = { kind: "events" } as const;

export function eventRoutes(context: ReadContext, clock: Clock): readonly Route[] {
  const { registry } = context;

  const fire = async (call: Call) => {
    const { query, request } = call;
    refuseUnsupported(query);
    assertDatacenter(query, registry.datacenter);
    for (const kind of ["node", "service", "tag"] as const) assertRegex(kind, query.get(kind));
    if (query.get("tag") !== "" && query.get("service") === "")
      throw badRequest("Cannot provide tag filter without service filter");
    const event = await context.writes(call).fireEvent({
      name: argument(call, "Missing name"),
      payload: Buffer.from(request.body).toString("base64"),
      nodeFilter: query.get("node"),
      serviceFilter: query.get("service"),
      tagFilter: query.get("tag"),
    });
    return json(call, eventJson(event));
  };

  const list = async (call: Call) => {
    const { query, request } = call;
    const mode = readMode(query, registry.datacenter, ["filter"]);
    const name = query.get("name");
    const filtered = filterOf(call);
    const node = request.node ?? context.node;
    const listed = <Result>(reads: ContentReads, use: (events: readonly EventEntry[]) => Result) =>
      filtered(
        reads.events().filter((event) => (name === "" || event.name === name) && isReceiver(event, node)),
        eventJson,
        use,
      );

    const index = query.uint("index", "Invalid index");
    const untilMs = clock.monotonicMs() + boundedWaitMs(query.duration("wait", "Invalid wait time"));
    while (index !== undefined) {
      const seen = registry.indexOf(topic);
      if (index !== (await listed(context.reads(call), indexOf))) break;
      const leftMs = untilMs - clock.monotonicMs();
      if (leftMs <= 0) break;
      await context.longPolls.wait(topic, seen, leftMs, request, mode);
    }

    const immediate = new URLSearchParams(query.text);
    immediate.delete("index");
    // Clients with the same query share an answer.
    immediate.set("node", node);
    const build = (headers: Record<string, string>, reads: ContentReads) =>
      listed(reads, (events) =>
        jsonList(call, events, eventJson, { ...headers, "X-Consul-Index": String(indexOf(events)) }),
      );
    return blockingRead(context, { ...call, query: new Query(immediate.toString()) }, topic, build, [
      "filter",
    ]);
  };

  return [
    { path: "/v1/event/fire/*", methods: { PUT: fire } },
    { path: "/v1/event/list", methods: { GET: list } },
  ];
}

/** Returns the XOR of the halves of the newest event's id, as `IDToIndex` of Consul's Go client; 1 without events. */
function indexOf(events: readonly EventEntry[]): bigint {
  const id = Buffer.from(events.at(-1)?.id.replaceAll("-", "") ?? "", "hex");
  return id.length === 16 ? id.readBigUInt64BE(0) ^ id.readBigUInt64BE(8) : 1n;
}

/** @throws API_BAD_REQUEST */
function assertRegex(kind: string, text: string): void {
  if (text === "") return;
  try {
    new LinearRegex(text);
  } catch (error) {
    throw badRequest(`Invalid ${kind} filter: ${messageOf(error)}`);
  }
}

function eventJson(event: EventEntry) {
  return {
    ID: event.id,
    Name: event.name,
    // As Go prints an unset byte slice.
    Payload: event.payload === "" ? null : event.payload,
    NodeFilter: event.nodeFilter,
    ServiceFilter: event.serviceFilter,
    TagFilter: event.tagFilter,
    Version: 1,
    LTime: event.createIndex,
  };
}
