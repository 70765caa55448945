/**
 * The listener for nodes on other machines: TLS 1.3 with certificates of the fabric's own authority, in front of the
 * gRPC servers.
 *
 * Always holds: a peer with a valid node certificate reaches only the control service. A peer without a certificate
 * reaches only the service that accepts join tokens. A certificate that is expired, revoked, from another authority or
 * of a server is refused. A connection lasts no longer than its holder's last certificate.
 *
 * The server's own certificate is kept in memory. It is renewed at half its lifetime, and when the authority changes.
 */

import {
  type AddressInfo,
  createServer as createTcpServer,
  type Socket,
  type Server as TcpServer,
} from "node:net";
import { createServer, type Server, type TLSSocket } from "node:tls";
import type { Clock } from "../../base/clock/index.ts";
import { detach, guardServer } from "../../base/defects/index.ts";
import { listenFailed } from "../grpc/address.ts";
import { createKeyPair } from "./authority.ts";
import { CertificateKeeper, type Life, lifeOfChain } from "./certificate-keeper.ts";
import { watchTerm } from "./connection-term.ts";
import { fingerprintOf } from "./join-token.ts";
import { identityOf, isEphemeralIdentity, type PeerIdentity } from "./peer-identity.ts";
import type { Revocations } from "./revocations.ts";
import { revisionsProtocol } from "./server-tls.ts";

/** Serves connections, each with the peer's certificate. */
export interface ConnectionSink {
  connect(
    connection: TLSSocket,
    certified?: { readonly identity: PeerIdentity; fingerprint(): string },
  ): void;
}

/** Admission control: connections wait here, unread, until their handshake may start. */
export interface Admission {
  arrive(socket: Socket, enter: (socket: Socket) => void): void;
}

export interface TlsListenerOptions {
  readonly host: string;
  readonly port: number;
  /**
   * Issues the server's certificate for the request (PKCS#10, PEM), with the authorities that verify it and the nodes.
   * @throws the reason for a failure
   */
  readonly certify: (request: string) => Promise<ServerCertificate>;
  /** Gets the first certificate when a client connects or `renew` is called, instead of before listening. */
  readonly onDemand?: boolean;
  readonly revocations: Pick<Revocations, "isGood">;
  /** Returns the end of the last certificate that was issued to a node or link, if one is on record. */
  readonly renewedUntilMs: (holder: string) => Promise<number | undefined>;
  /** The control service, for nodes. */
  readonly nodes: ConnectionSink;
  /** The service that shows exports, for links of other datacenters. */
  readonly links?: ConnectionSink;
  /** Gets the connections that ask for `revisionsProtocol`, and must check that the peer is a server. */
  readonly servers?: ConnectionSink;
  /** The service that accepts join tokens, for unauthenticated clients. */
  readonly unauthenticated: ConnectionSink;
  readonly admission: Admission;
  readonly clock: Clock;
  readonly limits?: Partial<TlsListenerLimits>;
  readonly onRefused?: (address: string, why: string) => void;
  /** Called for a genuine certificate of an ephemeral node that was forgotten, replaced or revoked. */
  readonly onEphemeralRefused?: (node: { readonly name: string; readonly tenant?: string }) => void;
  /** Called when certification failed. It is retried, and the current certificate stays in use. */
  readonly onUncertified?: (error: unknown) => void;
}

export interface ServerCertificate {
  /** PEM. */
  readonly chain: string;
  /** PEM of all authorities that may sign node certificates. */
  readonly authority: string;
  readonly fabric: string;
  /** Number of authority resets. Connections from before a reset are closed, because their certificates are invalid. */
  readonly resets: number;
}

export const tlsListenerLimits = {
  /** TLS connections per server. */
  connectionsMax: 20_500,
  /** Accept queue, long enough for all agents after a restart; the kernel caps it at somaxconn. */
  acceptQueueMax: 4096,
  /** Connections of unauthenticated clients, which present a join token. */
  unauthenticatedMax: 64,
  /** Maximum duration of such a connection. */
  unauthenticatedMs: 15_000,
  /** Timeout of a TLS handshake. */
  handshakeMs: 10_000,
  /** Lifetime of a server's certificate; renewed after half. */
  serverCertificateMs: 24 * 3600_000,
};

export type TlsListenerLimits = Readonly<typeof tlsListenerLimits>;

export class TlsListener {
  readonly #options: TlsListenerOptions;
  readonly #limits: TlsListenerLimits;
  readonly #tcp: TcpServer;
  readonly #tls: Server;
  readonly #byNode = new Map<string, Set<TLSSocket>>();
  readonly #sockets = new Set<Socket>();
  readonly #keeper: CertificateKeeper;
  #unauthenticated = 0;
  #renewing: Promise<void> | undefined;
  #certificate: (Pick<ServerCertificate, "fabric" | "resets"> & { readonly life: Life }) | undefined;
  #closed = false;

  /** Listens immediately; until the server has a certificate, each handshake fails. @throws CONTROL_LISTEN_FAILED */
  static async listen(options: TlsListenerOptions): Promise<TlsListener> {
    const listener = new TlsListener(options);
    if (!options.onDemand) await listener.renew();
    const { host, port } = options;
    await new Promise<void>((resolve, reject) => {
      listener.#tcp.once("error", (cause) => reject(listenFailed(`${host}:${port}`, cause.message, cause)));
      const { acceptQueueMax: backlog } = listener.#limits;
      listener.#tcp.listen({ port, host, backlog }, resolve);
    }).catch((error: unknown) => {
      listener.#keeper.stop();
      throw error;
    });
    return listener;
  }

  private constructor(options: TlsListenerOptions) {
    const limits = { ...tlsListenerLimits, ...options.limits };
    this.#options = options;
    this.#limits = limits;
    this.#keeper = new CertificateKeeper({
      title: "the server's certificate",
      clock: options.clock,
      renewAfter: 1 / 2,
      life: () => this.#certificate?.life,
      renew: () => this.#certify(),
      onFailure: (error) => options.onUncertified?.(error),
    });
    this.#tls = guardServer(
      "accept a connection of an agent",
      createServer({
        minVersion: "TLSv1.3",
        ALPNProtocols: ["h2", revisionsProtocol],
        requestCert: true,
        // New nodes with a token have no certificate yet; a presented one is checked below.
        rejectUnauthorized: false,
        handshakeTimeout: limits.handshakeMs,
      }),
    );
    this.#tcp = guardServer(
      "accept a connection of an agent",
      createTcpServer({ noDelay: true, pauseOnConnect: true }, (socket) => this.#arrive(socket)),
    );
    this.#tcp.maxConnections = limits.connectionsMax;
    this.#tls.on("secureConnection", (socket) => this.#accept(socket));
    // Only this event shows that a client has begun its handshake. A closed socket no longer knows its address.
    const greeted = new WeakMap<TLSSocket, string | undefined>();
    this.#tls.on("keylog", (_, socket) => greeted.set(socket, socket.remoteAddress));
    this.#tls.on("tlsClientError", (error, socket) => {
      // Agents and load balancers test the port with connections that close without a byte.
      if (hasLeft(error) && !greeted.has(socket)) socket.destroy();
      else this.#refuse(socket, handshakeFailure(error), greeted.get(socket));
    });
  }

  get port(): number {
    return (this.#tcp.address() as AddressInfo).port;
  }

  /** Closes the connections of a node whose certificates are revoked. */
  drop(node: string): void {
    for (const socket of this.#byNode.get(node) ?? []) this.#refuse(socket, `node ${node} was revoked`);
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#keeper.stop();
    for (const socket of this.#sockets) socket.destroy();
    await new Promise<void>((resolve) => this.#tcp.close(() => resolve()));
  }

  #arrive(socket: Socket): void {
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
    socket.on("error", () => socket.destroy());
    const admit = () =>
      socket.destroyed || this.#options.admission.arrive(socket, () => this.#tls.emit("connection", socket));
    // Admission resumes the socket, so a wait after it would lose the client's first bytes.
    if (this.#certificate) admit();
    else detach("accept a connection of an agent", (this.#renewing ?? this.renew()).then(admit));
  }

  #accept(socket: TLSSocket): void {
    socket.on("error", () => socket.destroy());
    const why = this.#admit(socket);
    if (why !== undefined) this.#refuse(socket, why);
  }

  /** Passes the connection on, or returns the reason for refusing it. */
  #admit(socket: TLSSocket): string | undefined {
    const isServer = socket.alpnProtocol === revisionsProtocol;
    if (!isServer && socket.alpnProtocol !== "h2") return "it does not speak HTTP/2";
    const certificate = socket.getPeerX509Certificate();
    if (certificate === undefined)
      return isServer ? "it has no certificate" : this.#admitUnauthenticated(socket);
    const identity = socket.authorized ? identityOf(certificate) : undefined;
    const { revocations, nodes, links, servers } = this.#options;
    const service = isServer ? servers : identity?.kind === "link" ? links : nodes;
    if (!service || !identity || identity.kind === "server" || identity.fabric !== this.#certificate?.fabric)
      return `its certificate does not belong to a node of this fabric (${socket.authorizationError})`;
    if (!revocations.isGood(identity.name, identity.generation)) {
      if (isEphemeralIdentity(identity)) this.#options.onEphemeralRefused?.(identity);
      return `node ${identity.name} was revoked`;
    }
    this.#track(identity.name, socket, Date.parse(certificate.validTo));
    service.connect(socket, { identity, fingerprint: () => fingerprintOf(certificate.raw) });
    return undefined;
  }

  #admitUnauthenticated(socket: TLSSocket): string | undefined {
    if (this.#unauthenticated >= this.#limits.unauthenticatedMax) return "too many nodes are joining";
    this.#unauthenticated += 1;
    const timer = this.#options.clock.setTimer(this.#limits.unauthenticatedMs, () => socket.destroy());
    socket.once("close", () => {
      this.#unauthenticated -= 1;
      timer.cancel();
    });
    this.#options.unauthenticated.connect(socket);
    return undefined;
  }

  #track(node: string, socket: TLSSocket, untilMs: number): void {
    const { clock, renewedUntilMs } = this.#options;
    const sockets = this.#byNode.get(node) ?? new Set();
    this.#byNode.set(node, sockets);
    sockets.add(socket);
    const end = () => socket.destroy();
    const timer = watchTerm({ clock, untilMs, renewedUntilMs: () => renewedUntilMs(node), end });
    socket.once("close", () => {
      timer.cancel();
      sockets.delete(socket);
      if (sockets.size === 0) this.#byNode.delete(node);
    });
  }

  #refuse(socket: Socket, why: string, address = socket.remoteAddress): void {
    this.#options.onRefused?.(address ?? "unknown", why);
    socket.destroy();
  }

  /** Renews the certificate and the list of authorities; existing connections stay open. */
  renew(): Promise<void> {
    this.#renewing = this.#keeper.renew();
    return this.#renewing;
  }

  async #certify(): Promise<void> {
    const { key, request } = await createKeyPair();
    const { chain, authority, fabric, resets } = await this.#options.certify(request);
    if (this.#closed) return;
    this.#tls.setSecureContext({ key, cert: chain, ca: authority, minVersion: "TLSv1.3" });
    if (this.#certificate && this.#certificate.resets !== resets)
      for (const socket of this.#sockets) this.#refuse(socket, "the fabric's authority was reset");
    this.#certificate = { fabric, resets, life: lifeOfChain(chain) };
  }
}

function hasLeft(error: Error): boolean {
  return "code" in error && error.code === "ECONNRESET";
}

/** Returns the reason of a failed handshake. A node that does not trust the server logs its reason only itself. */
function handshakeFailure(error: Error): string {
  return hasLeft(error)
    ? "the client aborted the handshake; if the node does not trust the authority, its log says so"
    : error.message;
}
