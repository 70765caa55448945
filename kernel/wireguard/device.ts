/** The contract of a WireGuard device, in the kernel or in `wireguard-go`. Keys are base64, as wg(8) prints them. */
import { type Cidr, familyOf, type Ip } from "../../base/addr/index.ts";

export interface UdpEndpoint {
  readonly ip: Ip;
  readonly port: number;
}

export interface WireguardPeer {
  readonly publicKey: string;
  /** The last one that was set, or the source of the peer's last authentic packet. */
  readonly endpoint?: UdpEndpoint;
  readonly keepaliveSeconds: number;
  /** Destinations that are sent to the peer, and the only sources that are accepted from it. */
  readonly allowed: readonly Cidr[];
  readonly receivedBytes: number;
  /** Wall clock, in whole seconds; absent if there was none. */
  readonly lastHandshakeMs?: number;
}

export interface WireguardState {
  readonly privateKey?: string;
  readonly port: number;
  readonly peers: readonly WireguardPeer[];
}

/** Creates the peer if it is missing. Absent fields stay. */
export interface WireguardPeerChange {
  readonly publicKey: string;
  readonly isRemoved?: boolean;
  readonly endpoint?: UdpEndpoint;
  readonly keepaliveSeconds?: number;
  /** Prefixes to add. A prefix belongs to one peer, so another peer loses it in the same step. */
  readonly allowed?: readonly Cidr[];
  /** Removes the peer's prefixes first. */
  readonly replacesAllowed?: boolean;
}

export interface WireguardChange {
  readonly privateKey?: string;
  readonly port?: number;
  readonly peers: readonly WireguardPeerChange[];
}

export interface WireguardDevice {
  readonly engine: "kernel" | "wireguard-go";
  /** Creates the link, down and without an alias. @throws KERNEL_WIREGUARD_MISSING, KERNEL_REFUSED */
  create(): Promise<void>;
  /** @throws KERNEL_REFUSED, KERNEL_WIREGUARD_GO_FAILED */
  read(): Promise<WireguardState>;
  /** Applies the changes in order, up to the first failure. @throws KERNEL_REFUSED, KERNEL_WIREGUARD_GO_FAILED */
  change(change: WireguardChange): Promise<void>;
}

export function printEndpoint({ ip, port }: UdpEndpoint): string {
  return familyOf(ip) === 6 ? `[${ip}]:${port}` : `${ip}:${port}`;
}

/** Returns the control socket of a `wireguard-go` device. The directory is compiled into that program and wg(8). */
export function wireguardGoSocket(name: string): string {
  return `/var/run/wireguard/${name}.sock`;
}
