/** A peer as `heddle peer ls` shows it: its definition, the settings of its file, and what its gateway knows. Pure. */
import type { NodeRecord } from "../../registry/index.ts";
import type { GatewayState } from "./messages.ts";
import { addressesOf, expiryMs, type PeerSpec, splitEndpoint } from "./peer.ts";
import { currentRoute, type FabricRanges, nameServerOf, type PeerFile, whyOutdated } from "./peer-file.ts";
import type { StoredPeer } from "./server/peer-records.ts";

/** WireGuard uses a session for at most this long, and a connected peer renews it before (REJECT_AFTER_TIME). */
export const sessionMs = 180_000;

export interface ShownPeer extends PeerSpec {
  /** As it was last issued. */
  readonly file: PeerFile;
  /** Only in a list. `idle`: the machine is switched off, or its packets do not arrive. */
  readonly state?: "connected" | "idle" | "expired" | "failed" | "unobserved";
  /** Absent if there was none since the gateway's device was created. */
  readonly lastHandshakeMs?: number;
  /** The cause and fix of the states `failed` and `unobserved`. */
  readonly problem?: string;
  /** Only for a new peer: a container of its network has the same DNS name. */
  readonly sharesName?: true;
  /** The reason why its file is outdated. */
  readonly outdated?: string;
}

export interface PeerFacts {
  readonly ranges: FabricRanges;
  readonly node: NodeRecord | undefined;
  /** The gateway's answer, or the reason why there is none. */
  readonly state: GatewayState | string;
  readonly nowMs: number;
}

export function fileOf(peer: StoredPeer, ranges: FabricRanges): PeerFile {
  const addresses = addressesOf(peer);
  const dns = nameServerOf(addresses, ranges);
  const { dnsDomains } = ranges;
  return {
    addresses,
    gatewayKey: peer.gatewayKey,
    ...peer.issued,
    ...(dns && { dns }),
    ...(dnsDomains && { dnsDomains }),
  };
}

export function showPeer(peer: StoredPeer, facts: PeerFacts): ShownPeer {
  const { ranges, node, state } = facts;
  const { spec, issued } = peer;
  const port = typeof state === "string" ? (splitEndpoint(issued.endpoint)?.port ?? 0) : state.port;
  const outdated =
    node && whyOutdated(issued, currentRoute(spec, addressesOf(peer), { node, port }, ranges, issued.routes));
  return { ...spec, file: fileOf(peer, ranges), ...stateOf(peer, facts), ...(outdated && { outdated }) };
}

function stateOf(
  { spec, id }: StoredPeer,
  { node, state, nowMs }: PeerFacts,
): Pick<ShownPeer, "state" | "lastHandshakeMs" | "problem"> {
  if (expiryMs(spec) <= nowMs) return { state: "expired" };
  if (!node)
    return { state: "failed", problem: `its gateway ${spec.via} has left the fabric; remove the peer` };
  if (typeof state === "string") return { state: "unobserved", problem: `gateway ${spec.via}: ${state}` };
  const problem = state.problem ?? state.failures[id];
  if (problem !== undefined) return { state: "failed", problem: `gateway ${spec.via}: ${problem}` };
  const lastHandshakeMs = state.handshakes[id];
  if (lastHandshakeMs === undefined)
    return {
      state: "unobserved",
      problem: `gateway ${spec.via} does not serve it yet; see \`heddle status\` there`,
    };
  if (lastHandshakeMs === 0) return { state: "idle" };
  return { state: nowMs - lastHandshakeMs < sessionMs ? "connected" : "idle", lastHandshakeMs };
}
