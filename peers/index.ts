/**
 * WireGuard peers: machines without an agent that are endpoints of a network (docs/guides/peers.md). Servers store them, and
 * the agent of their gateway serves them.
 */
import type { Kernel } from "../kernel/index.ts";
import type { DirectoryOptions, PeerDirectory } from "./directory.ts";

export type { Confirmed, PeerChange, PeerDirectory } from "./directory.ts";
export { type PeerEndpoints, PeerGateway, readServed } from "./gateway.ts";
export { describeGateway, describePeer } from "./gateway-words.ts";
export { HostAddresses, hostAddressRecords } from "./host-addresses.ts";
export { peerLimits } from "./limits.ts";
export { changeQuestion, reserveQuestion } from "./messages.ts";
export type { PeerRoutes, PeerSpec } from "./peer.ts";
export { type PeerDns, printPeerFile } from "./peer-file.ts";
export { assertFitsGateway } from "./peer-records.ts";
export { PeerRouter } from "./router.ts";
export type { ShownPeer } from "./shown-peer.ts";

export async function loadPeerDirectory(options: DirectoryOptions): Promise<PeerDirectory> {
  return new (await import("./directory.ts")).PeerDirectory(options);
}

/** See remove-router.ts. Every agent has this function, so it loads its code on demand. */
export async function removeRouter(kernel: Kernel, runDir: string, isDryRun: boolean): Promise<string[]> {
  return (await import("./remove-router.ts")).removeRouter(kernel, runDir, isDryRun);
}
