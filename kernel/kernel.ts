/**
 * The contract of the only interface to Linux. A `Kernel` reads and changes one network namespace; `inside`
 * opens another. Reads are full dumps, filtered by Linux or here. Writes are lists of operations (a closed
 * union), so a plan is plain data that can be printed, compared and tested without Linux.
 *
 * It has two implementations: netlink (`openKernel`) and the in-memory fake (`MemoryKernel`). One contract
 * suite runs on both.
 */

import type { Family, Ip, Mac } from "../base/addr/index.ts";
import type { FabricError } from "../base/errors/index.ts";
import type { TrafficControl } from "./bpf/traffic-control.ts";
import type { Flow, FlowDeletion, TcpEntries } from "./conntrack/flow.ts";
import type { Address, FdbEntry, Link, Neighbour, NetnsPath, Route, Rule } from "./objects.ts";
import type { KernelOperation } from "./operation.ts";
import type { Traffic } from "./traffic/traffic.ts";

export interface RouteQuery {
  readonly protocol?: number;
  readonly table?: number;
  readonly family?: Family;
  readonly linkIndex?: number;
}

/** The packet for which a route is looked up. Without `linkIndex`, the host itself sends it. */
export interface RoutedPacket {
  readonly source?: Ip;
  /** The link on which it arrives; needs `source`. */
  readonly linkIndex?: number;
  readonly mark?: number;
}

/** The path that Linux chooses for a destination (`ip route get`). */
export interface RoutePath {
  readonly linkIndex: number;
  /** Absent when the destination is on the link itself. */
  readonly via?: Ip;
  readonly source?: Ip;
  /** Present if the route has an MTU of its own, or Linux has learned one for this destination. */
  readonly mtu?: number;
}

/**
 * `sysctl`: the part of `/proc/sys/net/ipv{4,6}/conf` that RTM_NEWNETCONF reports (forwarding, rp_filter,
 * proxy_arp…). `nft FAMILY NAME`: changes to one nftables table, except those by the same kernel's `nftApply`.
 * `nft any table` is the same for all tables. An event may also name the watched tables that have the same name in another family.
 */
export type KernelTopic = "link" | "address" | "route" | "rule" | "neighbour" | "qdisc" | "sysctl" | NftTopic;

export type LinkTopic = Extract<KernelTopic, "link" | "sysctl">;

export type NftTopic = `nft ${string} ${string}`;

export interface NftSetName {
  readonly family: string;
  readonly table: string;
  readonly set: string;
}

export interface TimedElement {
  /** As the kernel stores it: each field is padded to four bytes, and a mark is in the host's byte order. */
  readonly key: Uint8Array;
  /** A whole number; 0 removes the element. */
  readonly timeoutMs: number;
}

/** An entry as it is after a change, or as it was before it disappeared (`gone`). */
export type EntryChange = { readonly gone: boolean } & (
  | { readonly kind: "address"; readonly address: Address }
  | { readonly kind: "route"; readonly route: Route }
  | { readonly kind: "neighbour"; readonly neighbour: Neighbour }
  | { readonly kind: "fdb"; readonly entry: FdbEntry }
  | { readonly kind: "rule"; readonly rule: Rule }
);

/**
 * A change in a topic; `overrun` means that notifications were lost and a full dump is due (ENOBUFS). `entries` are
 * the first changes of the burst, so that a single one can be undone without a dump; there may have been more.
 */
export type KernelEvent =
  | {
      readonly kind: "changed";
      readonly topics: ReadonlySet<KernelTopic>;
      readonly entries: readonly EntryChange[];
      /** The indexes of the changed links. `sysctl`: only the link's settings have changed. */
      readonly links: ReadonlyMap<number, LinkTopic>;
      /** Topics with a change that neither `entries` nor `links` contains. */
      readonly unlisted: ReadonlySet<KernelTopic>;
    }
  | { readonly kind: "overrun" };

/** Where a `PacketPort` listens: it receives only packets that arrive on the link for this address and UDP port. */
export interface PacketPortOptions {
  readonly link: string;
  readonly ip: Ip;
  readonly port: number;
}

/** A UDP packet whose addresses may differ from the routing table. */
export interface OutgoingPacket {
  readonly source: Ip;
  readonly sourcePort: number;
  readonly destination: Ip;
  readonly port: number;
  /** The neighbour on the link that receives the packet; of the same family. */
  readonly nextHop: Ip;
  readonly payload: Uint8Array;
  /** The ECN field (RFC 3168); only for IPv4. */
  readonly ecn?: number;
}

/** A UDP datagram of IPv4. */
export type Datagram = Omit<OutgoingPacket, "nextHop">;

export interface DatagramSender {
  /** Routes the datagram by its destination, whatever its source. @throws KERNEL_REFUSED */
  send(datagram: Datagram): void;
  close(): void;
}

export interface PacketPort {
  /** @throws KERNEL_REFUSED */
  send(packet: OutgoingPacket): void;
  close(): void;
}

/** A TCP SYN that is routed like a forwarded packet from `source`, and is never fragmented. */
export interface SynSegment extends Pick<OutgoingPacket, "source" | "sourcePort" | "destination" | "port"> {
  readonly window: number;
  /** Size of the whole IP packet. */
  readonly bytes: number;
  /** The number that a reset will acknowledge. */
  readonly ack: number;
  /** Sends that reset instead. */
  readonly isReset?: boolean;
}

export interface ReceivedReset {
  readonly source: Ip;
  readonly ack: number;
}

export interface SynSocket {
  /** @throws KERNEL_REFUSED, for example without a route */
  send(segment: SynSegment): void;
  /** Returns the resets that nftables has logged since the previous call. */
  resets(): readonly ReceivedReset[];
  close(): void;
}

export interface Sighting {
  readonly source: Ip;
  readonly destination: Ip;
  /** The prefix of the rule that logged the packet; undefined for a packet that the host sent out of the link. */
  readonly prefix: string | undefined;
}

/** A link by which probes enter the host like the packets of a container; see packets/probe-link.ts. */
export interface ProbeLink {
  /** Lets the host receive the packet on the link. Returns false if the link is down or gone. */
  enter(packet: SynSegment | OutgoingPacket): boolean;
  /** Lets the host send an IPv4 packet to the link, through its output filters. */
  send(packet: OutgoingPacket): void;
  /** Returns the packets that were seen since the last call. */
  sightings(): readonly Sighting[];
  /** Deletes the link. */
  close(): void;
}

export interface LanPortOptions {
  readonly linkIndex: number;
  /** The link's own. */
  readonly mac: Mac;
  readonly family: Family;
}

/** An ARP request or a neighbour solicitation to all hosts of a link. With `source` equal to `target`, an announcement. */
export interface LanMessage {
  readonly source: Ip;
  readonly target: Ip;
  /** Up to 10 bytes that only Heddle reads. A message with a note is sent in two forms, so it may arrive twice. */
  readonly note?: Buffer;
}

export interface ReceivedLanMessage extends LanMessage {
  readonly mac: Mac;
}

export interface LanPort {
  /** @throws KERNEL_REFUSED, for example on a link that is down */
  send(message: LanMessage): void;
  /** Returns the messages of other hosts since the previous call. */
  receive(): readonly ReceivedLanMessage[];
  /** Returns false if the link is down, is gone, or has lost its carrier. */
  hasCarrier(): boolean;
  close(): void;
}

/** A TCP connection of any process in the namespace. */
export interface TcpConnection {
  readonly local: { readonly ip: Ip; readonly port: number };
  readonly remoteIp: Ip;
  /** Bytes that the process has not read, or the other end has not acknowledged. */
  readonly queuedBytes: number;
  readonly sentAgoMs: number;
  readonly receivedAgoMs: number;
}

export interface Kernel {
  links(): Promise<readonly Link[]>;
  /** Returns one link by name or index, without a dump; undefined when there is none. */
  link(link: string | number): Promise<Link | undefined>;
  /** Returns false if the link is down, is gone, or has lost its carrier. Absent in a kernel that carries no packets. */
  hasCarrier?(linkIndex: number): boolean;
  /** Without floating addresses (see `address.put`), which cause no events either. */
  addresses(linkIndex?: number): Promise<readonly Address[]>;
  /** Absent in a kernel that carries no packets. */
  floatingAddresses?(): Promise<readonly Address[]>;
  /** In normal form (see `normalRoute`), without types outside of RouteType (broadcast, multicast…). */
  routes(query?: RouteQuery): Promise<readonly Route[]>;
  rules(family: Family): Promise<readonly Rule[]>;
  neighbours(linkIndex?: number): Promise<readonly Neighbour[]>;
  fdb(linkIndex: number): Promise<readonly FdbEntry[]>;
  /** @throws KERNEL_REFUSED when there is no route (ENETUNREACH and similar) */
  routeTo(destination: Ip, packet?: RoutedPacket): Promise<RoutePath>;

  /**
   * Applies the operations in order and continues after a failure. Returns one element per operation:
   * undefined for success, else the error with errno and the kernel's message.
   */
  apply(operations: readonly KernelOperation[]): Promise<readonly (FabricError | undefined)[]>;

  /**
   * Reads `/proc/sys/net/…` of this namespace. The path is given in segments, because an interface name may
   * contain a dot: `["ipv4", "conf", "eth0.5", "rp_filter"]`.
   */
  sysctl(path: readonly string[]): Promise<string>;

  /**
   * Runs one ruleset as one atomic transaction: libnftables-json(5), or text in the language of nft(8) for what the
   * JSON of some versions cannot express, such as maps to addresses with ports. `isFrequent`: more small changes will
   * follow, so an nft process stays for them; text must then have one whole command per line. Heddle's own tables change only
   * through their keeper (overlay/tables).
   */
  nftApply(commands: readonly unknown[] | string, options?: { readonly isFrequent: boolean }): Promise<void>;
  /**
   * Adds distinct elements to a set with timeouts, or renews them. Starts no process, and does not count for `onWritten`.
   * Absent in a kernel that carries no packets.
   * @throws KERNEL_REFUSED
   */
  nftRenewElements?(set: NftSetName, elements: readonly TimedElement[]): Promise<void>;
  /**
   * Returns the objects of a table as libnftables-json(5) lists them, elements included; undefined when the
   * table does not exist.
   */
  nftTable(family: string, name: string): Promise<readonly unknown[] | undefined>;
  /** Returns a number that changes whenever another program changes nftables. Starts no process. @throws KERNEL_REFUSED */
  countForeignNftChanges?(): number;

  /**
   * Deletes the tracked flows that `isStale` accepts, and returns their number. The next packet of such a flow meets the
   * current rules.
   * @throws KERNEL_REFUSED
   */
  deleteFlows(isStale: (flow: Flow) => boolean, options?: FlowDeletion): Promise<number>;

  /**
   * Lets the chosen TCP flows pass whatever their sequence numbers, and returns their number. Absent in a kernel that
   * carries no packets. @throws KERNEL_REFUSED
   */
  makeFlowsLiberal?(isChosen: (flow: Flow) => boolean): Promise<number>;
  /** Absent in a kernel that carries no packets. @throws KERNEL_REFUSED */
  forEachFlow?(visit: (flow: Flow) => void): Promise<void>;
  /** Sets bits in the marks of the chosen flows, and returns their number. Absent in a kernel that carries no packets. @throws KERNEL_REFUSED */
  markFlows?(isChosen: (flow: Flow) => boolean, bits: number): Promise<number>;
  /**
   * Returns up to `max` tracked flows, chosen at random; a flow of another conntrack zone is undefined. Absent in a kernel
   * that carries no packets. @throws KERNEL_REFUSED
   */
  sampleFlows?(max: number): Promise<readonly (Flow | undefined)[]>;
  /** Absent in a kernel that carries no packets. */
  tcpEntries?(): Promise<TcpEntries>;

  /** Resets the chosen connections. Absent in a kernel that carries no packets. @throws KERNEL_REFUSED */
  resetConnections?(isChosen: (connection: TcpConnection) => boolean): Promise<void>;

  readonly traffic: Traffic;

  /**
   * Yields once per burst of changes; ends when the signal aborts. It listens from the call on, so a dump
   * taken afterwards misses nothing. When a link's change removes IPv4 routes, only `link` reports it.
   */
  events(topics: readonly KernelTopic[], signal: AbortSignal): AsyncIterable<KernelEvent>;

  /** @throws KERNEL_REFUSED when there is no such link or address, or the port is taken */
  openPacketPort(options: PacketPortOptions, receive: (source: Ip, payload: Uint8Array) => void): PacketPort;

  /** Absent in a kernel that carries no packets. @throws KERNEL_REFUSED, also if another program reads the nflog group */
  openSynSocket?(logGroup: number): SynSocket;
  /** Reports the datagrams of an nflog group at once, until the signal aborts. @throws KERNEL_REFUSED */
  tapDatagrams?(logGroup: number, receive: (datagram: Datagram) => void, signal: AbortSignal): Promise<void>;
  /** The sender outlives this object, and keeps the namespace alive. @throws KERNEL_REFUSED */
  openDatagramSender?(hopLimit: number): Promise<DatagramSender>;
  /** Creates a TUN device, and reads an nflog group. @throws KERNEL_REFUSED */
  openProbeLink?(name: string, logGroup: number): Promise<ProbeLink>;

  /** Absent in a kernel that carries no packets. @throws KERNEL_REFUSED */
  openLanPort?(options: LanPortOptions): LanPort;

  /** Absent in a kernel that carries no packets. */
  trafficControl?(): Promise<TrafficControl>;

  /**
   * Calls the listener after each `apply`, `nftApply` and `deleteFlows` of this object, before their callers continue.
   * Returns a function that unsubscribes. Absent in a kernel that carries no packets.
   */
  onWritten?(listener: () => void): () => void;

  /** Opens another namespace. @throws KERNEL_NO_NETNS when the path is not a network namespace */
  inside(netns: NetnsPath): Promise<Kernel>;
  /** Identity of this kernel's namespace, `dev:inode`. */
  readonly netnsId: string;
  close(): void;
}

/** Checks the result of `apply` and throws the first error. */
export async function applyAll(
  kernel: Pick<Kernel, "apply">,
  operations: readonly KernelOperation[],
): Promise<void> {
  const failed = (await kernel.apply(operations)).find((error) => error !== undefined);
  if (failed) throw failed;
}
