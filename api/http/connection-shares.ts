/**
 * The connections of one HTTP listener, with a share per client (base/queue/shares.ts). A connection counts for its source
 * address. All programs of a host have the same loopback address, so there it counts for the token of its first request.
 * Other hosts cannot choose their client in this way, because the listener does not verify tokens.
 */
import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { Shares } from "../../base/queue/index.ts";
import { clientAt, clientOf } from "./request-client.ts";

export class ConnectionShares {
  readonly #shares: Shares<Socket>;
  readonly #clients = new Map<Socket, string>();

  constructor(max: number, onLimited?: (client: string) => void) {
    this.#shares = new Shares({ max, onLimited, displace: (socket) => socket.destroy() });
  }

  /** Closes the connection if its client is refused. */
  admit(socket: Socket): void {
    if (!this.#enter(socket, clientAt(socket.remoteAddress))) return;
    socket.on("close", () => {
      this.#shares.leave(this.#clients.get(socket) ?? "", socket);
      this.#clients.delete(socket);
    });
  }

  /** Does nothing with TLS, where a request has another socket than the one that was admitted. */
  noteFirstRequest({ socket, headers, url: target = "" }: IncomingMessage): void {
    const remote = this.#clients.get(socket);
    if (remote !== "::1" && !remote?.startsWith("127.")) return;
    const client = clientOf({ headers, target, remote });
    if (client !== remote && this.#shares.leave(remote, socket)) this.#enter(socket, client);
  }

  #enter(socket: Socket, client: string): boolean {
    const isAdmitted = this.#shares.enter(client, socket);
    if (isAdmitted) this.#clients.set(socket, client);
    else socket.destroy();
    return isAdmitted;
  }
}
