/**
 * A client of grpc-js whose sockets end with a signal. The library's own resolver and credentials cannot cancel an attempt to
 * connect, so each attempt at a frozen member would keep its socket. They also send an IP address as the server's name, which
 * Node refuses. This resolver reads no service config from DNS.
 */
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { isIP, type Socket } from "node:net";
import { connect as connectTls, type SecureContext } from "node:tls";
import {
  CallCredentials,
  ChannelCredentials,
  type ChannelOptions,
  Client,
  experimental,
  status,
} from "@grpc/grpc-js";
import { guardEvents } from "../../base/defects/index.ts";

export interface Peer {
  /** `HOST:PORT`, with IPv6 in brackets. */
  readonly address: string;
  /** Undefined: plain text. */
  readonly tls: SecureContext | undefined;
  readonly signal: AbortSignal;
}

export function clientOf(peer: Peer, options: ChannelOptions): Client {
  return new Client(`etcd:${peer.address}`, new Credentials(peer), { ...options, peer });
}

export function hostOf(address: string): string {
  return address.replace(/^\[|\]?:\d+$/g, "");
}

/** Looks the name up once. The library passes each address to `net.connect`, and with it the signal. */
class Resolver implements experimental.Resolver {
  static getDefaultAuthority = ({ path }: experimental.GrpcUri) => path;
  readonly #peer: Peer;
  #listener: experimental.ResolverListener | undefined;
  #lookup: Promise<unknown> | undefined;

  constructor(_target: unknown, listener: experimental.ResolverListener, options: ChannelOptions) {
    this.#peer = options["peer"];
    this.#listener = listener;
  }

  updateResolution(): void {
    const { address, signal } = this.#peer;
    const port = Number(address.split(":").at(-1));
    this.#lookup ??= lookup(hostOf(address), { all: true })
      .then((found) => found.map(({ address: host }) => ({ addresses: [{ host, port, signal }] })))
      .then(experimental.statusOrFromValue, ({ message }: Error) =>
        experimental.statusOrFromError<never>({ code: status.UNAVAILABLE, details: message }),
      )
      .then((endpoints) => this.#listener?.(endpoints, {}, null, ""));
  }

  destroy(): void {
    this.#listener = undefined;
  }
}
experimental.registerResolver("etcd", Resolver);

class Credentials extends ChannelCredentials {
  readonly #peer: Peer;

  constructor(peer: Peer) {
    super();
    this.#peer = peer;
  }

  override _isSecure = () => this.#peer.tls !== undefined;
  override _equals = (other: ChannelCredentials) => other === this;
  override _createSecureConnector = (): experimental.SecureConnector => ({
    // The library repeats a failed attempt once more after its client is closed.
    waitForReady: async () => this.#peer.signal.throwIfAborted(),
    connect: async (tcp) => ({ socket: await this.#secured(tcp), secure: this._isSecure() }),
    getCallCredentials: () => CallCredentials.createEmpty(),
    destroy: () => undefined,
  });

  async #secured(tcp: Socket): Promise<Socket> {
    const { address, tls: secureContext } = this.#peer;
    const host = hostOf(address);
    const options = {
      socket: tcp,
      host,
      ALPNProtocols: ["h2"],
      ...(isIP(host) === 0 && { servername: host }),
    };
    const socket = secureContext ? connectTls({ ...options, secureContext }) : tcp;
    guardEvents("connect to etcd", socket).on("error", () => undefined);
    if (secureContext) await once(socket.unref(), "secureConnect");
    return socket;
  }
}
