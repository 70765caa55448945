/**
 * Reads traffic over NETLINK_NETFILTER. Both subscriptions are read at a bounded rate, so a flood takes a bounded share
 * of the event loop. Linux prepares conntrack events only while a socket subscribes (since 5.19).
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { isFabricError } from "../../base/errors/index.ts";
import { Listeners } from "../../base/listeners/index.ts";
import type { FlowProtocol, FlowTuple } from "../conntrack/flow.ts";
import { writeFlowLookup } from "../conntrack/flow-codec.ts";
import { netfilterProtocol } from "../conntrack/flows.ts";
import type { NetlinkSocket } from "../netlink/netlink-socket.ts";
import { nftHeaderLength, readSetCounts } from "../netlink/nft-queries.ts";
import { subscribe } from "../netlink/subscription.ts";
import { readSysctl } from "../netlink/sysctls.ts";
import { refusal, refusedErrno } from "../refusal.ts";
import { openIdleMs, readConnection, type Timeouts } from "./connection-codec.ts";
import { logMessageType, readLoggedPacket, writeLogBinding, writeLogConntrack } from "./packet-log-codec.ts";
import type { Connection, LoggedPacket, NftCounts, TrackedConnection, Traffic } from "./traffic.ts";

export const trafficLimits = {
  /** Maximum rate at which new connections of the host are read while someone follows flows. */
  connectionsPerSecondMax: 5000,
  /** Maximum rate at which samples of refused packets are read. */
  loggedPerSecondMax: 2000,
  /** Delay before such a subscription restarts after Linux dropped messages. */
  trafficRestartDelayMs: 100,
  openIdleMs,
} as const;

/** IPCTNL_MSG_CT_GET, and the mask of NFNLGRP_CONNTRACK_NEW. */
const getFlow = 0x101;
const newFlows = 1;
const noTimeouts: Timeouts = () => 0;

export interface NetfilterAccess {
  /** Runs its action in the namespace. */
  readonly within: <T>(action: () => T) => T;
  readonly socket: () => NetlinkSocket;
  /** Opens a socket that the caller closes. */
  readonly openReader: () => NetlinkSocket;
  /** Aborts when the namespace is closed. */
  readonly closing: AbortSignal;
}

export class NetlinkTraffic implements Traffic {
  readonly #access: NetfilterAccess;
  readonly #deleted = new Listeners<[readonly TrackedConnection[]]>();

  constructor(access: NetfilterAccess) {
    this.#access = access;
  }

  async *connections(): AsyncIterable<readonly TrackedConnection[]> {
    const timeouts = this.#timeouts();
    const reader = this.#access.openReader();
    try {
      for (const page of reader.pages("list flows", getFlow, (writer) => writer.zeros(nftHeaderLength))) {
        yield page.flatMap((body) => readConnection(body, timeouts) ?? []);
        await nextTurn();
      }
    } finally {
      reader.close();
    }
  }

  findConnection(protocol: FlowProtocol, sent: FlowTuple): Connection | undefined {
    return unlessAbsent(() => {
      const found = this.#access
        .socket()
        .ask("find a flow", getFlow, (to) => writeFlowLookup(to, protocol, sent));
      return found && readConnection(found.body, noTimeouts);
    });
  }

  followConnections(
    report: (connection: TrackedConnection) => void,
    lost: () => void,
    signal: AbortSignal,
  ): void {
    if (this.#setting("events") === 0)
      throw refusal("follow new connections", "EOPNOTSUPP", "net.netfilter.nf_conntrack_events is 0");
    subscribe(
      {
        protocol: netfilterProtocol,
        groups: newFlows,
        restartDelayMs: trafficLimits.trafficRestartDelayMs,
        messagesPerSecondMax: trafficLimits.connectionsPerSecondMax,
        onMessage: ({ body }) => {
          const connection = readConnection(body, noTimeouts);
          if (connection) report(connection);
        },
        lost,
      },
      AbortSignal.any([signal, this.#access.closing]),
      this.#access.within,
    );
  }

  onDeleted(report: (connections: readonly TrackedConnection[]) => void): () => void {
    return this.#deleted.add(report);
  }

  /** Returns the function by which one search reports the entries that it has deleted. */
  deletionReporter(): (entries: readonly Buffer[]) => void {
    const timeouts = this.#timeouts();
    return (entries) => {
      if (this.#deleted.size > 0)
        this.#deleted.notify(entries.flatMap((body) => readConnection(body, timeouts) ?? []));
    };
  }

  followPacketLog(group: number, report: (packet: LoggedPacket) => void, signal: AbortSignal): void {
    subscribe(
      {
        protocol: netfilterProtocol,
        groups: 0,
        restartDelayMs: trafficLimits.trafficRestartDelayMs,
        messagesPerSecondMax: trafficLimits.loggedPerSecondMax,
        configure: (socket) => bindLogGroup(socket, group),
        onMessage: ({ type, body }) => {
          const packet = type === logMessageType.packet ? readLoggedPacket(body) : undefined;
          if (packet) report(packet);
        },
        // The packets are samples anyway.
        lost: () => undefined,
      },
      AbortSignal.any([signal, this.#access.closing]),
      this.#access.within,
    );
  }

  nftCounts(family: string, table: string, set: string): NftCounts | undefined {
    return unlessAbsent(() => readSetCounts(this.#access.socket(), family, table, set));
  }

  /** Reads each setting once. */
  #timeouts(): Timeouts {
    const known = new Map<string, number>();
    return (name) => {
      const seconds = known.get(name) ?? this.#setting(name) ?? 0;
      known.set(name, seconds);
      return seconds;
    };
  }

  /** The settings are absent until a rule has loaded conntrack. */
  #setting(name: string): number | undefined {
    const path = ["netfilter", `nf_conntrack_${name}`];
    return unlessAbsent(() => Number(this.#access.within(() => readSysctl(path))));
  }
}

function bindLogGroup(socket: NetlinkSocket, group: number): void {
  const what = `read nflog group ${group}`;
  socket.ask(what, logMessageType.config, (writer) => writeLogBinding(writer, group));
  try {
    socket.ask(what, logMessageType.config, (writer) => writeLogConntrack(writer, group));
  } catch (error) {
    // Without NETFILTER_NETLINK_GLUE_CT, only the address that the client dialled is missing.
    if (!isFabricError(error, "KERNEL_REFUSED")) throw error;
  }
}

function unlessAbsent<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (refusedErrno(error) === "ENOENT") return undefined;
    throw error;
  }
}
