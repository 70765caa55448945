/** Builds and reads the messages for hello, welcome and view subscriptions. */
import { create } from "@bufbuild/protobuf";
import type { Cidr, Ip } from "../../base/addr/index.ts";
import { protocolVersion } from "../control-service.ts";
import { type AgentMessage, type Hello, HelloSchema, type Welcome } from "../proto/gen/fabric_pb.ts";
import { previousCapabilities } from "../release/previous-release.ts";
import type { ControlClientOptions, KnownNodeLease, ServerWelcome } from "./client-contract.ts";
import type { ViewRequest } from "./view-table.ts";

export function helloOf(
  options: Pick<ControlClientOptions, "node" | "knownNodeLease" | "heldClaims" | "onQuestion">,
  welcome: ServerWelcome | undefined,
): Hello {
  const { node, knownNodeLease, heldClaims, onQuestion } = options;
  const previous: KnownNodeLease | undefined = knownNodeLease?.() ?? welcome;
  const { name, underlay, meta, taggedAddresses, ...rest } = node;
  return create(HelloSchema, {
    ...rest,
    protocol: protocolVersion,
    node: name,
    answers: onQuestion !== undefined,
    capabilities: [...previousCapabilities],
    underlay: [...underlay],
    meta: { ...meta },
    taggedAddresses: { ...taggedAddresses },
    storeId: previous?.storeId ?? "",
    epoch: BigInt(previous?.epoch ?? 0),
    renewal: BigInt(previous?.renewal ?? 0),
    storeIsShared: previous?.isStoreShared ?? false,
    claims: (heldClaims?.() ?? []).map((claim) => ({ ...claim, serial: BigInt(claim.serial) })),
  });
}

export function readWelcome(welcome: Welcome, sentAtMs: number): ServerWelcome {
  const { server, version, datacenter, storeId } = welcome;
  return {
    server,
    version,
    datacenter,
    storeId,
    revision: Number(welcome.revision),
    epoch: Number(welcome.epoch),
    ...(welcome.renewal > 0n && { renewal: Number(welcome.renewal) }),
    takenOver: welcome.takenOver,
    ...(welcome.unconfirmed.length > 0 && { unconfirmed: welcome.unconfirmed as (Cidr | Ip)[] }),
    reclaimAfterMs: Number(welcome.reclaimAfterMs),
    sentAtMs,
  };
}

export function viewMessageOf(request: ViewRequest): AgentMessage["kind"] {
  return request.case === "subscribe"
    ? { case: "subscribe", value: { $typeName: "heddle.control.v1.Subscribe", ...request.value } }
    : { case: "unsubscribe", value: { $typeName: "heddle.control.v1.Unsubscribe", ...request.value } };
}
