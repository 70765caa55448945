/**
 * Lets the local etcd reach members at other addresses than those in its data. etcd changes an address only with a quorum,
 * so a cluster whose members have all moved would otherwise need a force.
 *
 * etcd connects to its peers through the proxy in HTTPS_PROXY (CONNECT, RFC 9110 section 9.3.6). TLS runs from member to
 * member, so the proxy gives other users of this host nothing that the network does not.
 */
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { type Duplex, pipeline } from "node:stream";
import { type Ip, joinHostPort } from "../../../../base/addr/index.ts";
import { guardServer } from "../../../../base/defects/index.ts";
import { etcdPorts } from "./addresses.ts";

/** etcd keeps about six connections per peer. */
const connectionsMax = 256;

export class PeerProxy {
  readonly #server: Server;
  readonly #sockets = new Set<Duplex>();

  /** `routes` returns the permitted targets, each with the address at which its member is now. */
  static async open(routes: () => ReadonlyMap<Ip, Ip>): Promise<PeerProxy> {
    const proxy = new PeerProxy(routes);
    await once(proxy.#server.listen(0, "127.0.0.1").unref(), "listening");
    return proxy;
  }

  private constructor(routes: () => ReadonlyMap<Ip, Ip>) {
    this.#server = guardServer(
      "pass on a connection of etcd",
      createServer((_, response) => response.writeHead(405).end()),
    );
    this.#server.maxConnections = connectionsMax;
    this.#server.on("connect", ({ url }, client) => {
      const [, host] = [...routes()].find(([from]) => joinHostPort(from, etcdPorts.peer) === url) ?? [];
      if (host === undefined) {
        client.destroy();
        return;
      }
      const member = connect({ host, port: etcdPorts.peer, noDelay: true }, () =>
        client.write("HTTP/1.1 200 OK\r\n\r\n"),
      );
      this.#sockets.add(client);
      pipeline(client, member, client, () => this.#sockets.delete(client));
    });
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }
}
