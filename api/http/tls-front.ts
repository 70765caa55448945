/**
 * TLS in front of the HTTP listener: performs the handshake and passes the connection on. The certificate may change
 * at any time. Existing connections keep theirs, so a renewal interrupts no client.
 *
 * The minimum is TLS 1.2, as is Consul's default, because many Consul clients are old. The only protocol is HTTP/1.1
 * (RFC 7301). Without a certificate the port is open, but each handshake fails. When the listener closes, unfinished
 * handshakes are cut off. They carry no request yet, and a silent client must not delay the shutdown.
 */
import { createServer, type Server, type ServerOptions } from "node:https";
import type { Socket } from "node:net";
import type { CertificateSource } from "./certificate-source.ts";

export interface TlsFrontOptions {
  readonly certificate: CertificateSource;
  /** Whether clients must present a valid certificate. */
  readonly demandsClientCertificate: boolean;
  readonly handshakeMs: number;
  /** Called for each failed handshake. */
  readonly onRefused?: (address: string, why: string) => void;
}

export interface TlsFront {
  readonly server: Server;
  /** Closes connections with an unfinished handshake. */
  abortHandshakes(): void;
}

/** Returns a front that does not listen yet. Closing it also unsubscribes from its certificate source. */
export function createTlsFront(options: TlsFrontOptions, http: ServerOptions): TlsFront {
  const { certificate, demandsClientCertificate, handshakeMs, onRefused } = options;
  const handshakes = new Map<string, Socket>();
  const server = createServer({
    ...http,
    minVersion: "TLSv1.2",
    ALPNProtocols: ["http/1.1"],
    requestCert: demandsClientCertificate,
    rejectUnauthorized: demandsClientCertificate,
    handshakeTimeout: handshakeMs,
  });
  server.on("secureConnection", (socket: Socket) => handshakes.delete(peerOf(socket)));
  server.on("connection", (socket: Socket) => {
    const peer = peerOf(socket);
    handshakes.set(peer, socket);
    socket.once("close", () => handshakes.delete(peer));
  });
  server.on("tlsClientError", (error, socket) => {
    onRefused?.(socket.remoteAddress ?? "unknown", error.message);
    socket.destroy();
  });
  const stop = certificate.follow(({ cert, key, clientAuthority }) =>
    server.setSecureContext({
      cert,
      key,
      minVersion: "TLSv1.2",
      ...(clientAuthority !== undefined && { ca: clientAuthority }),
    }),
  );
  server.once("close", stop);
  return {
    server,
    abortHandshakes: () => {
      for (const socket of handshakes.values()) socket.destroy();
    },
  };
}

/** Identifies a connection and the TLS socket on it; unique among the open connections of this listener. */
function peerOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`;
}
