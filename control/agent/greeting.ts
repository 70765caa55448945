/** Builds and reads the messages for hello, welcome and view subscriptions. */
import { create } from "@bufbuild/protobuf";
import { protocolVersion } from "../control-service.ts";
import { type AgentMessage, type Hello, HelloSchema, type Welcome } from "../proto/gen/fabric_pb.ts";
import { capabilities } from "../release/capabilities.ts";
import { releaseOfServer } from "../release/peer-release.ts";
import type { ControlClientOptions, ServerWelcome } from "./client-contract.ts";
import type { ViewRequest } from "./view-table.ts";

export function helloOf(
  { node, knownNodeLease, onQuestion }: Pick<ControlClientOptions, "node" | "knownNodeLease" | "onQuestion">,
  welcome: ServerWelcome | undefined,
): Hello {
  const previous = knownNodeLease?.() ?? welcome;
  const { name, underlay, meta, taggedAddresses, ...rest } = node;
  return create(HelloSchema, {
    ...rest,
    protocol: protocolVersion,
    node: name,
    answers: onQuestion !== undefined,
    capabilities: [...capabilities],
    underlay: [...underlay],
    meta: { ...meta },
    taggedAddresses: { ...taggedAddresses },
    storeId: previous?.storeId ?? "",
    epoch: BigInt(previous?.epoch ?? 0),
  });
}

export function readWelcome(welcome: Welcome, sentAtMs: number): ServerWelcome {
  const { server, datacenter, storeId } = welcome;
  return {
    server,
    ...releaseOfServer(welcome),
    datacenter,
    storeId,
    revision: Number(welcome.revision),
    epoch: Number(welcome.epoch),
    takenOver: welcome.takenOver,
    reclaimAfterMs: Number(welcome.reclaimAfterMs),
    sentAtMs,
  };
}

export function viewMessageOf(request: ViewRequest): AgentMessage["kind"] {
  return request.case === "subscribe"
    ? { case: "subscribe", value: { $typeName: "heddle.control.v1.Subscribe", ...request.value } }
    : { case: "unsubscribe", value: { $typeName: "heddle.control.v1.Unsubscribe", ...request.value } };
}
