/**
 * UDP listener on Node's own sockets, with one socket per address, so that a reply comes from the queried address.
 * Costs about 10 µs of CPU per query; the fast path (../fast) takes half of that.
 */
import { createSocket, type RemoteInfo, type Socket } from "node:dgram";
import { once } from "node:events";
import { familyOf, type Ip, parseZonedIp } from "../../base/addr/index.ts";
import { type Endpoint, listenFailed } from "./endpoint.ts";

export interface UdpHandlers {
  /**
   * Returns a cached reply, valid until the next call; "none" if no reply may be sent; undefined for the general path.
   */
  readonly cached: (query: Uint8Array, client: Ip) => Uint8Array | "none" | undefined;
  readonly handle: (query: Uint8Array, client: Ip) => Promise<Uint8Array | undefined>;
  readonly onDropped: () => void;
}

export interface UdpLimits {
  /** Concurrent queries on the general path. More are dropped, and their clients retry. */
  readonly inflightMax: number;
  /** Size of the socket's receive buffer in the kernel. */
  readonly receiveBufferBytes: number;
}

export class UdpListener {
  readonly #handlers: UdpHandlers;
  readonly #limits: UdpLimits;
  #socket: Socket | undefined;
  #inflight = 0;

  constructor(handlers: UdpHandlers, limits: UdpLimits) {
    this.#handlers = handlers;
    this.#limits = limits;
  }

  /** Returns the endpoint it listens on. @throws DNS_LISTEN_FAILED */
  async start(endpoint: Endpoint): Promise<Endpoint> {
    const six = familyOf(endpoint.address) === 6;
    const socket = createSocket(six ? { type: "udp6", ipv6Only: true } : { type: "udp4" });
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
      if (cached === undefined) void this.#general(socket, query, client, from);
      else if (cached !== "none") socket.send(Buffer.from(cached), from.port, from.address);
    });
    return { address: endpoint.address, port: socket.address().port };
  }

  async #general(socket: Socket, query: Uint8Array, client: Ip, from: RemoteInfo): Promise<void> {
    if (this.#inflight >= this.#limits.inflightMax) {
      this.#handlers.onDropped();
      return;
    }
    this.#inflight++;
    const reply = await this.#handlers.handle(query, client);
    this.#inflight--;
    if (reply && this.#socket === socket) socket.send(reply, from.port, from.address);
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
