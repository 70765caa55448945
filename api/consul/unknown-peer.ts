/**
 * Instances of a `?peer=` without a link: an empty list, as in Consul, so that a client can start before its link exists.
 * The index is 1, so the first query after the link is made returns at once.
 */
import { type ReadContext, readHeaders } from "../blocking/blocking.ts";
import { readMode } from "../blocking/read-mode.ts";
import type { ApiResponse } from "../http/request.ts";
import { type Call, json } from "../http/route.ts";

export const instancesPath = /^\/v1\/(catalog|health)\/(service|connect)\//;

/** No service has an empty name, so only the end of the wait answers. */
const unchanging = { kind: "service", name: "" } as const;

export async function readUnknownPeer(context: ReadContext, call: Call): Promise<ApiResponse> {
  const { query, request } = call;
  call.rights();
  const mode = readMode(query, context.registry.datacenter, ["peer", "filter"]);
  const waitMs = query.duration("wait", "Invalid wait time") ?? 0;
  if (query.uint("index", "Invalid index") === 1n)
    await context.longPolls.wait(unchanging, Number.POSITIVE_INFINITY, waitMs, request.signal, "stale");
  const warning = { "X-Heddle-Warning": "this peer has no link; see `heddle link ls`" };
  return json(call, [], { ...readHeaders(context, 1, mode), ...warning });
}
