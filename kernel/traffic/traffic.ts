/** The contract for reading the traffic of a namespace. Nothing here changes a packet or a flow. */
import type { Ip } from "../../base/addr/index.ts";
import type { FlowProtocol, FlowTuple } from "../conntrack/flow.ts";

/** The first packet of a connection, after destination NAT and before source NAT. */
export interface Connection extends FlowTuple {
  /** `tcp`, `udp`, `sctp`, `icmp` for both families, or the number of another protocol. */
  readonly protocol: string;
  /** The destination that the client chose, if NAT has changed it. */
  readonly dialled?: { readonly address: Ip; readonly port: number };
  /** The first packet was from the middle of a TCP connection, so its source may be the server. */
  readonly isPickedUp?: true;
}

export interface TrackedConnection extends Connection {
  /** Identifies the connection while conntrack has it. */
  readonly id: number;
  readonly isReplied: boolean;
  /** False once a TCP connection has begun to close, and for other protocols without recent packets. */
  readonly isOpen: boolean;
  /** Time since its last packet, in whole seconds. */
  readonly idleMs: number;
}

export interface LoggedPacket {
  readonly connection: Connection;
  readonly mark: number;
  /** The link on which it arrived; 0 for a packet of the host. */
  readonly linkIndex: number;
}

export interface NftCounts {
  /** Changes when the table is recreated. */
  readonly tableHandle: number;
  readonly packets: ReadonlyMap<number, number>;
}

export interface Traffic {
  /** Yields the conntrack table in pages, and lets the event loop run between them. @throws KERNEL_REFUSED */
  connections(): AsyncIterable<readonly TrackedConnection[]>;
  /** Finds a connection by its first packet as that left this host. @throws KERNEL_REFUSED */
  findConnection(protocol: FlowProtocol, sent: FlowTuple): Connection | undefined;
  /**
   * Reports each connection that the packet filter accepts, until the signal aborts. `lost` is called when Linux
   * dropped reports. @throws KERNEL_REFUSED
   */
  followConnections(
    report: (connection: TrackedConnection) => void,
    lost: () => void,
    signal: AbortSignal,
  ): void;
  /** Reports the allowed connections that `deleteFlows` of the same kernel deletes, in pages. Returns a function that unsubscribes. */
  onDeleted?(report: (connections: readonly TrackedConnection[]) => void): () => void;
  /** Reports the IP packets of `log group N`. @throws KERNEL_REFUSED, also if another program reads the group */
  followPacketLog(group: number, report: (packet: LoggedPacket) => void, signal: AbortSignal): void;
  /** Reads a set of marks with counters; undefined if there is no such set. @throws KERNEL_REFUSED */
  nftCounts(family: string, table: string, set: string): NftCounts | undefined;
}

const protocolNames: Readonly<Record<number, string>> = {
  1: "icmp",
  6: "tcp",
  17: "udp",
  58: "icmp",
  132: "sctp",
};

export function protocolName(number: number): string {
  return protocolNames[number] ?? `${number}`;
}

export function hasPorts(protocol: string): protocol is FlowProtocol {
  return protocol === "tcp" || protocol === "udp" || protocol === "sctp";
}
