/** A flow as conntrack tracks it, and the filters that narrow a search for flows. */
import type { Family, Ip } from "../../base/addr/index.ts";

export type FlowProtocol = "tcp" | "udp" | "sctp";

/** One direction of a flow. The ports are 0 in a protocol without ports. */
export interface FlowTuple {
  readonly source: Ip;
  readonly sourcePort: number;
  readonly destination: Ip;
  readonly destinationPort: number;
}

export interface Flow {
  readonly protocol: FlowProtocol | "other";
  /** The packets of the client, before any translation. */
  readonly original: FlowTuple;
  /** The packets of the server, before any translation. */
  readonly reply: FlowTuple;
  readonly isReplied: boolean;
  /** The handshake is complete (IPS_ASSURED). */
  readonly isAssured: boolean;
  /** conntrack missed the handshake of this TCP connection, so `original` may be the server's direction. */
  readonly isPickedUp?: true;
  /** One end of this TCP connection has sent a FIN or a reset. */
  readonly isClosing?: true;
  /** Absent if it is 0. */
  readonly mark?: number;
}

/** Selects at least the flows that match all fields. Linux may return more, so a filter only saves work. */
export interface FlowFilter {
  readonly family: Family;
  /** Source of the original direction. */
  readonly client?: Ip;
  /** Source of the reply direction. */
  readonly server?: Ip;
  /** The address to which the client sends. */
  readonly destination?: Ip;
  /** The destination port of one direction. */
  readonly port?: {
    readonly direction: "original" | "reply";
    readonly protocol: FlowProtocol;
    readonly number: number;
  };
}

export interface FlowDeletion {
  /** Flows that match none of them may be skipped. */
  readonly filters?: readonly FlowFilter[] | undefined;
  /** The flows got in only while rules were missing, so `Traffic.onDeleted` does not report them as allowed connections. */
  readonly isRefused?: boolean;
}

/** The TCP entries of conntrack, each named by the packets of one direction as they arrive. Methods throw KERNEL_REFUSED. */
export interface TcpEntries {
  /** Returns the tuples without an entry. */
  missing<T extends FlowTuple>(tuples: readonly T[]): readonly T[];
  /** The next packet of a connection sets its timeout again. */
  setTimeouts(tuples: readonly FlowTuple[], seconds: number): void;
  /** Makes conntrack stop waiting for an ACK, from the next packet on. */
  settle(tuples: readonly FlowTuple[]): void;
  /** The same, and makes it accept every segment and every reset. */
  makeLiberal(tuples: readonly FlowTuple[]): void;
}
