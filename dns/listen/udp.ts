/**
 * UDP listener on Node's own sockets, with one socket per address, so that a reply comes from the queried address.
 * Costs about 10 µs of CPU per query; the fast path (../fast) takes half of that.
 */

import { createSocket, type RemoteInfo, type Socket } from "node:dgram";
import { once } from "node:events";
import { familyOf, type Ip, parseZonedIp } from "../../base/addr/index.ts";
import { guardEvents } from "../../base/defects/index.ts";
import { type Endpoint, listenFailed } from "./endpoint.ts";
import { type QueryHandlers, UdpQueries } from "./udp-queries.ts";

export interface UdpHandlers extends QueryHandlers {
  /**
   * Returns a cached reply, valid until the next call; "none" if no reply may be sent; undefined for the general path.
   */
  readonly cached: (query: Uint8Array, client: Ip) => Uint8Array | "none" | undefined;
}

export interface UdpLimits {
  /** Concurrent queries on the general path, which clients share. More are dropped, and their clients retry. */
  readonly inflightMax: number;
  /** Size of the socket's receive buffer in the kernel. */
  readonly receiveBufferBytes: number;
}

export class UdpListener {
  readonly #handlers: UdpHandlers;
  readonly #limits: UdpLimits;
  #socket: Socket | undefined;
  readonly #inflight: UdpQueries;

  constructor(handlers: UdpHandlers, limits: UdpLimits) {
    this.#handlers = handlers;
    this.#limits = limits;
    this.#inflight = new UdpQueries(handlers, limits.inflightMax);
  }

  /** Returns the endpoint it listens on. @throws DNS_LISTEN_FAILED */
  async start(endpoint: Endpoint): Promise<Endpoint> {
    const six = familyOf(endpoint.address) === 6;
    const socket = guardEvents(
      "answer a DNS query",
      createSocket(six ? { type: "udp6", ipv6Only: true } : { type: "udp4" }),
    );
    this.#socket = socket;
    try {
      const listening = once(socket, "listening");
      socket.bind({ address: endpoint.address, port: endpoint.port });
      await listening;
      socket.setRecvBufferSize(this.#limits.receiveBufferBytes);
    } catch (error) {
      socket.close();
      throw listenFailed("UDP", endpoint, error);
    }
    socket.on("error", () => this.#handlers.onDropped());
    socket.on("message", (query, from) => {
      const client = parseZonedIp(from.address).ip;
      const cached = this.#handlers.cached(query, client);
      if (cached === undefined) this.#general(socket, query, client, from);
      else if (cached !== "none") socket.send(Buffer.from(cached), from.port, from.address);
    });
    return { address: endpoint.address, port: socket.address().port };
  }

  #general(socket: Socket, query: Uint8Array, client: Ip, from: RemoteInfo): void {
    this.#inflight.answer(query, client, (reply) => {
      if (this.#socket === socket) socket.send(reply, from.port, from.address);
    });
  }

  async stop(): Promise<void> {
    const socket = this.#socket;
    this.#socket = undefined;
    if (!socket) return;
    const closed = once(socket, "close");
    socket.close();
    await closed;
  }
}
