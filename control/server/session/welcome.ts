/** Builds the message that ends a join, and tells the agent how often to send heartbeats. */
import { create } from "@bufbuild/protobuf";
import { type NodeLease, promisedToEarlierAgent } from "../../../ipam/index.ts";
import type { RegistryReads, Release } from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";
import type { ControlServerLimits } from "../../limits.ts";
import { type Welcome, WelcomeSchema } from "../../proto/gen/fabric_pb.ts";
import { capabilities } from "../../release/capabilities.ts";
import { offers } from "../../release/peer-release.ts";

export interface WelcomingServer {
  readonly server: string;
  readonly version: string;
  readonly registry: Pick<RegistryReads, "datacenter" | "index">;
  readonly store: Pick<Store, "id">;
  readonly limits: ControlServerLimits;
  /** Has one entry per agent. */
  readonly table: { readonly size: number };
}

export function welcomeOf(
  { server, version, registry, store, limits, table }: WelcomingServer,
  { epoch, reclaimAfterMs, renewal }: NodeLease,
  ofHello: Pick<Welcome, "takenOver" | "unconfirmed">,
): Welcome {
  return create(WelcomeSchema, {
    server,
    version,
    datacenter: registry.datacenter,
    storeId: store.id,
    revision: BigInt(registry.index),
    epoch: BigInt(epoch),
    heartbeatIntervalMs: heartbeatIntervalMs(table.size, limits),
    deadAfterMs: limits.deadAfterMs,
    reclaimAfterMs: BigInt(reclaimAfterMs),
    renewal: BigInt(renewal),
    ...ofHello,
    capabilities: [...capabilities],
  });
}

/** Returns the lease as it is told to an agent of this release. */
export function promisedTo(agent: Release, nodeLease: NodeLease): NodeLease {
  if (offers(agent, "lease-lengths")) return nodeLease;
  return { ...nodeLease, reclaimAfterMs: promisedToEarlierAgent(nodeLease.reclaimAfterMs) };
}

/** Returns a longer heartbeat interval the more agents there are. */
function heartbeatIntervalMs(
  agents: number,
  { heartbeatIntervalMs: maxMs, heartbeatMinMs, heartbeatsPerSecond }: ControlServerLimits,
): number {
  return Math.min(maxMs, Math.max(heartbeatMinMs, (agents * 1000) / heartbeatsPerSecond));
}
