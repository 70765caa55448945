/**
 * Finds the UDP endpoint of a WireGuard peer. Pure.
 *
 * WireGuard follows the source of a peer's packets, so the endpoint is left alone while packets arrive. Otherwise the
 * candidates take turns, each for longer than WireGuard's 5 s between two handshakes. When two nodes behind NAT both
 * send to the endpoints that a relay has seen, each opens its NAT for the other (RFC 5128 section 3.3).
 */
import { isPublicIp } from "../../base/addr/index.ts";
import { printEndpoint, type UdpEndpoint, type WireguardPeer } from "../../kernel/index.ts";
import { wireguardLimits } from "./limits.ts";
import type { MeshNode } from "./members.ts";

const { endpointRounds, endpointIdleRounds, peerResetRounds, underlayTriesMax } = wireguardLimits;

export interface EndpointFacts {
  readonly node: Pick<MeshNode, "underlay" | "port" | "publicAddress">;
  /** The peer as the device has it. */
  readonly peer: Pick<WireguardPeer, "endpoint" | "receivedBytes"> | undefined;
  /** The node answers by VXLAN. */
  readonly isNear: boolean;
  /** The node's private addresses are of another site, so no packet may go there. */
  readonly isForeign?: boolean;
  /** Endpoints at which relays see the node. */
  readonly seenAt: readonly UdpEndpoint[];
}

export class EndpointSearch {
  #receivedBytes = 0;
  #silentRounds: number = endpointIdleRounds;
  #waitRounds = 0;
  #attempts = 0;
  #underlayTries = 0;
  #best = "";

  /** Returns true if packets have arrived from the peer since it was created, but none for `peerResetRounds`. */
  hasFallenSilent(peer: EndpointFacts["peer"]): boolean {
    const isUnchanged = this.#receivedBytes > 0 && peer?.receivedBytes === this.#receivedBytes;
    return isUnchanged && this.#silentRounds >= peerResetRounds;
  }

  /** Ends a round. Returns the endpoint to set, if any. */
  advance(facts: EndpointFacts): UdpEndpoint | undefined {
    const { receivedBytes = 0, endpoint } = facts.peer ?? {};
    this.#silentRounds = receivedBytes > this.#receivedBytes ? 0 : this.#silentRounds + 1;
    this.#receivedBytes = receivedBytes;
    this.#waitRounds--;
    const candidates = candidatesOf(facts);
    const isWorking = endpoint !== undefined && this.#silentRounds < endpointIdleRounds;
    const best = candidates[0] ? printEndpoint(candidates[0]) : "";
    if (best !== this.#best) this.#waitRounds = 0;
    if (best !== this.#best || isWorking) this.#attempts = 0;
    this.#best = best;
    if (this.#waitRounds > 0) return undefined;
    if (isWorking) {
      // Neighbours may have met at a public address, which is slower and often billed.
      const isDetour = facts.isNear && !facts.node.underlay.includes(endpoint.ip);
      if (!isDetour || this.#underlayTries++ >= underlayTriesMax) return undefined;
    }
    this.#waitRounds = endpointRounds;
    return candidates[this.#attempts++ % candidates.length];
  }
}

/** Returns the candidates, the most promising first. */
function candidatesOf({ node, isNear, isForeign, seenAt }: EndpointFacts): UdpEndpoint[] {
  const inside = node.underlay
    .filter((ip) => !isForeign || isPublicIp(ip))
    .map((ip) => ({ ip, port: node.port }));
  // The declared address may be outdated. A relay at the node's own site may see it at a private one, which is no better.
  const isUseful = ({ ip }: UdpEndpoint) =>
    node.publicAddress
      ? isPublicIp(ip) && ip !== node.publicAddress.ip
      : !node.underlay.includes(ip) && (!isForeign || isPublicIp(ip));
  const outside = [...(node.publicAddress ? [node.publicAddress] : []), ...seenAt.filter(isUseful)];
  const all = isNear ? [...inside, ...outside] : [...outside, ...inside];
  return [...new Map(all.map((endpoint) => [printEndpoint(endpoint), endpoint])).values()];
}
