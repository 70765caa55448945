/**
 * Keeps what an earlier server cannot send in the `fabric` view, so that "not offered" never reads as "empty". Whole
 * views need no rule: a server refuses one that it does not know, and the agent's copy stays.
 */
import { bgpPeersPrefix } from "../../bgp/index.ts";
import {
  clusterPoliciesPrefix,
  encryptionKey,
  type NodeRecord,
  networkPoliciesPrefix,
  nodesPrefix,
  publicAddressPrefix,
  type Release,
  routesKey,
  wireguardPeerKeys,
} from "../../registry/index.ts";
import type { Retention } from "../agent/view-mirror.ts";
import type { Capability } from "./capabilities.ts";
import { offers, releaseOfNode } from "./peer-release.ts";

/** Key prefixes of the view, with the capability of the servers that send them. */
const parts: readonly (readonly [prefix: string, capability: Capability])[] = [
  [networkPoliciesPrefix, "policies"],
  [bgpPeersPrefix, "bgp"],
];

/** Most fabrics have no cluster, so the status names a server without this part only while it is in use. */
const clusterPart = [clusterPoliciesPrefix, "cluster-policies"] as const;
const publicPart = [publicAddressPrefix, "public-addresses"] as const;
const gatewayPart = [wireguardPeerKeys.gateways, "peers"] as const;
const encryptionPart = [encryptionKey, "encryption"] as const;
const routesPart = [routesKey, "routes"] as const;

/** Returns the features whose records the server leaves out of the view. */
export function withheldBy(server: Pick<Release, "capabilities">): Capability[] {
  return parts.map(([, capability]) => capability).filter((capability) => !offers(server, capability));
}

export function fabricRetention(server: Pick<Release, "capabilities">): Retention {
  const withheld = [...parts, clusterPart, publicPart, gatewayPart, encryptionPart, routesPart].filter(
    ([, capability]) => !offers(server, capability),
  );
  return {
    keeps: (key) => withheld.some(([prefix]) => key.startsWith(prefix)),
    complete: (key, next, previous) =>
      key.startsWith(nodesPrefix)
        ? withKnownKey(next as NodeRecord | null, previous as NodeRecord | null)
        : next,
  };
}

/** A server of 0.1.0 drops the WireGuard key from the record of each node that joins through it. */
function withKnownKey(next: NodeRecord | null, previous: NodeRecord | null): NodeRecord | null {
  const wireguard = previous?.fabric?.wireguard;
  if (!next?.fabric || next.fabric.release || next.fabric.wireguard) return next;
  if (!wireguard || previous.id !== next.id) return next;
  // The release is stated, because a later one would otherwise be inferred from the presence of the key.
  return { ...next, fabric: { ...next.fabric, wireguard, release: releaseOfNode(next.fabric) } };
}
