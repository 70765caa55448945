/** The part of a node's record that other nodes need for WireGuard. */
import { type Ip, isPublicIp } from "../base/addr/index.ts";

export interface WireguardIdentity {
  /** Base64, as wg(8) prints it. */
  readonly publicKey: string;
  /** UDP port on the node's underlay addresses. */
  readonly port: number;
  /** The node forwards packets between nodes that do not reach each other. */
  readonly isRelay: boolean;
  /** The node offers to be a relay, but the operator has not allowed it. Set by servers. */
  readonly isRelayRefused?: true;
  /** Address at which nodes of other networks reach that port. */
  readonly publicAddress?: { readonly ip: Ip; readonly port: number };
}

/** Returns true for 32 bytes in canonical base64, so that equal keys are equal strings. */
export function isWireguardKey(text: string): boolean {
  return /^[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=$/.test(text);
}

/** Returns true for a node that expects WireGuard from other networks. */
export function isPublic(identity: WireguardIdentity | undefined): boolean {
  return identity !== undefined && (identity.isRelay || identity.publicAddress !== undefined);
}

/** Returns true for a node that has a public address on its interface, or was told that it has one. */
export function hasPublicAddress(
  node: { readonly underlay: readonly Ip[]; readonly wireguard?: WireguardIdentity } | undefined,
): boolean {
  return node !== undefined && (isPublic(node.wireguard) || node.underlay.slice(0, 1).some(isPublicIp));
}
