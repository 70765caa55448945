/** `/v1/heddle/watch/…`: streams of changes to keys and to the catalog. */
import * as z from "zod";
import { changePath } from "../../registry/index.ts";
import type { ContentReads } from "../access/guarded-reads.ts";
import { contactHeaders } from "../blocking/blocking.ts";
import { isStale } from "../blocking/read-mode.ts";
import { type ApiResponse, empty } from "../http/request.ts";
import type { Call } from "../http/route.ts";
import { type EventSource, type Followed, openEventStream, unreadable } from "./event-stream.ts";
import { type Operation, operation } from "./operation.ts";
import { readParameters } from "./parameters.ts";
import {
  checkOf,
  checkShape,
  instanceOf,
  instanceShape,
  kvOf,
  kvShape,
  nodeOf,
  nodeShape,
} from "./shapes.ts";

const streamHeaders = {
  "Content-Type": "text/event-stream",
  "Cache-Control": "no-store",
  "X-Content-Type-Options": "nosniff",
};

const query = z.strictObject({
  stale: readParameters.stale,
  since: z
    .string()
    .max(64)
    .exactOptional()
    .describe(
      "Start position: the ID of the last received event, a revision, or `now`. Without it, the stream begins with one event `current` per existing item, followed by `synced`. The header Last-Event-ID has the same meaning and has priority.",
    ),
});

const streamed = {
  description:
    "Server-Sent Events `current`, `synced`, `add`, `modify`, `delete`, `expire` and `compacted`, with JSON data. Comments serve as heartbeats. The header X-Heddle-Unreadable lists `key`, `service` or `node` if the token may not read the requested name, or not all names of that kind.",
  mediaType: "text/event-stream",
};

export function watchOperations(source: EventSource): readonly Operation[] {
  const watch = (
    {
      events,
      ...spec
    }: Pick<Operation, "id" | "path" | "summary" | "argument"> & {
      readonly events: z.ZodType;
    },
    followed: (rest: string) => Followed,
  ) =>
    operation({
      ...spec,
      method: "GET",
      needs: "guarded",
      query,
      answers: { 200: { ...streamed, events } },
      handle: async (call: Call, { query: { since } }): Promise<ApiResponse> => {
        const contact = contactHeaders(source.registry, isStale(call.query) ? "stale" : "leader");
        const items = followed(call.rest);
        const lacking = unreadable(items, call);
        const headers = { ...streamHeaders, ...contact, ...(lacking && { "X-Heddle-Unreadable": lacking }) };
        if (call.request.method === "HEAD") return empty(200, headers);
        return {
          status: 200,
          headers,
          body: await openEventStream(source, items, call, since),
        };
      },
    });
  return [
    watch(
      {
        id: "watchKeys",
        path: "/v1/heddle/watch/kv/{prefix}",
        summary:
          "Streams changes of keys under a prefix. `expire`: the TTL of a key ended, and the key was deleted.",
        argument: { description: "Key prefix; empty for all keys.", mayBeEmpty: true },
        events: kvShape,
      },
      (prefix) => ({
        prefix: changePath.kv(prefix),
        needs: { key: prefix },
        now: (reads) => reads.kvList(prefix).map((entry) => ({ kind: "kv", entry })),
        shape,
      }),
    ),
    watch(
      {
        id: "watchServices",
        path: "/v1/heddle/watch/services",
        events: instanceShape,
        summary: "Streams changes of all service instances, including their health.",
      },
      () => instances(undefined),
    ),
    watch(
      {
        id: "watchService",
        path: "/v1/heddle/watch/services/{service}",
        summary:
          "Streams changes of a service's instances. `expire`: the node of an instance is not alive, so the instance is critical.",
        argument: { description: "Name of the service." },
        events: instanceShape,
      },
      instances,
    ),
    watch(
      {
        id: "watchNodes",
        path: "/v1/heddle/watch/nodes",
        events: nodeShape,
        summary: "Streams changes of nodes, including whether they are alive.",
      },
      () => nodes(undefined),
    ),
    watch(
      {
        id: "watchNode",
        path: "/v1/heddle/watch/nodes/{node}",
        summary: "Streams changes of one node. `expire`: the node is not alive any more.",
        argument: { description: "Name of the node." },
        events: nodeShape,
      },
      nodes,
    ),
    watch(
      {
        id: "watchChecks",
        path: "/v1/heddle/watch/checks",
        events: checkShape,
        summary: "Streams changes of all checks.",
      },
      () => checks(undefined),
    ),
    watch(
      {
        id: "watchChecksOfNode",
        path: "/v1/heddle/watch/checks/{node}",
        summary: "Streams changes of the checks on one node, including those of its services.",
        argument: { description: "Name of the node." },
        events: checkShape,
      },
      checks,
    ),
  ];
}

const shape: Followed["shape"] = (subject) => {
  switch (subject.kind) {
    case "kv":
      return kvOf(subject.entry);
    case "node":
      return nodeOf(subject.node, subject.alive);
    case "check":
      return checkOf(subject.check);
    case "instance":
      return instanceOf(subject.instance);
    default:
      return subject satisfies never;
  }
};

function instances(name: string | undefined): Followed {
  const names = (reads: ContentReads) => (name === undefined ? [...reads.serviceNames().keys()] : [name]);
  return {
    prefix: changePath.services(name),
    needs: { service: name ?? "", node: "" },
    now: (reads) => {
      const found = names(reads).flatMap((each) => reads.service(each));
      return found.map((instance) => ({ kind: "instance", instance }));
    },
    shape,
  };
}

function nodes(name: string | undefined): Followed {
  const found = (reads: ContentReads) =>
    name === undefined ? reads.nodes() : [reads.node(name)].filter((one) => !!one);
  return {
    prefix: changePath.nodes(name),
    needs: { node: name ?? "" },
    now: (reads) => found(reads).map((node) => ({ kind: "node", node, alive: reads.isLive(node.name) })),
    shape,
  };
}

function checks(node: string | undefined): Followed {
  return {
    prefix: changePath.checks(node),
    needs: { service: "", node: node ?? "" },
    now: (reads) =>
      (node === undefined ? reads.checksInState("any") : reads.checksOfNode(node)).map((check) => ({
        kind: "check",
        check,
      })),
    shape,
  };
}
