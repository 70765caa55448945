/** WireGuard between nodes: docs/guides/clouds.md. The mesh itself is loaded on demand. */
import type { Mesh, MeshOptions } from "./mesh.ts";

export { contactsPath } from "./contacts.ts";
export { wireguardLimits } from "./limits.ts";
export {
  encryptedTable,
  meshProbePort,
  probeRange,
  wireguardLinkName,
  wireguardMtu,
  wireguardOverheadBytes,
  wireguardPrefix,
} from "./link.ts";
export type { FarFacts, MeshNode } from "./members.ts";
export type { Mesh } from "./mesh.ts";
export { deviceOf, findOrCreateWireguard } from "./mesh-link.ts";
export type { MeshPath } from "./mesh-peer.ts";
export { type KeyPair, keyPath, NodeKey, newKeyPair, publicKeyOf } from "./node-key.ts";
export {
  containerBridges,
  type Reach,
  reachOf,
  type Surroundings,
  specificRoutes,
  startsOnVxlan,
  tunnelAddress,
  vxlanRule,
} from "./vxlan-rule.ts";

export async function openMesh(options: MeshOptions): Promise<Mesh> {
  return await (await import("./mesh.ts")).Mesh.open(options);
}
export { outerHeaderBytes } from "./unfragmented-mtu.ts";
