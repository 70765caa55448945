/** Builds the message that ends a join, and tells the agent how often to send heartbeats. */
import { create } from "@bufbuild/protobuf";
import type { NodeLease } from "../../../ipam/index.ts";
import type { RegistryReads } from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";
import type { ControlServerLimits } from "../../limits.ts";
import { type Welcome, WelcomeSchema } from "../../proto/gen/fabric_pb.ts";
import { previousCapabilities } from "../../release/previous-release.ts";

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
    capabilities: [...previousCapabilities],
  });
}

/** Returns a longer heartbeat interval the more agents there are. */
function heartbeatIntervalMs(
  agents: number,
  { heartbeatIntervalMs: maxMs, heartbeatMinMs, heartbeatsPerSecond }: ControlServerLimits,
): number {
  return Math.min(maxMs, Math.max(heartbeatMinMs, (agents * 1000) / heartbeatsPerSecond));
}
