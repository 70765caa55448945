/**
 * The unix socket for the plugin binary: one call per connection. Only root may connect (mode 0600), because a
 * client can attach containers.
 *
 * Connections, request size and request time are limited. A caller beyond a limit gets an error.
 */
import { createServer, type Server, type Socket } from "node:net";
import type { Clock } from "../../base/clock/index.ts";
import { detach, guardServer } from "../../base/defects/index.ts";
import { listenPrivately, removeSocket } from "../unix-socket.ts";
import { type CniAnswer, cniErrorNumbers, errorAnswer } from "./answer.ts";
import { requestBytesMax } from "./request.ts";
import { newestCniVersion } from "./version.ts";

const action = "answer a CNI call";

export const cniServerLimits = {
  /** Concurrent calls; further ones return error 11. */
  connectionsMax: 512,
  /** Maximum size of one call's environment and configuration. */
  requestBytesMax,
  /** Time limit for receiving a request. It also runs while the agent stalls, so it is long. */
  requestTimeoutMs: 60_000,
  /** Time limit for sending a reply, and for running calls when the agent stops. */
  transferTimeoutMs: 5000,
};

export type CniServerLimits = Readonly<typeof cniServerLimits>;

export interface CniServerOptions {
  readonly socketPath: string;
  readonly clock: Clock;
  readonly answer: (request: Uint8Array) => Promise<CniAnswer>;
  readonly limits?: Partial<CniServerLimits>;
}

export class CniServer {
  readonly #options: CniServerOptions;
  readonly #limits: CniServerLimits;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();

  private constructor(options: CniServerOptions) {
    this.#options = options;
    this.#limits = { ...cniServerLimits, ...options.limits };
    this.#server = guardServer(
      action,
      createServer({ allowHalfOpen: true }, (socket) => this.#serve(socket)),
    );
  }

  /** @throws CNI_SOCKET_IN_USE when another agent listens there or the path is not a socket, FILES_DIRECTORY_FAILED */
  static async listen(options: CniServerOptions): Promise<CniServer> {
    const server = new CniServer(options);
    await listenPrivately(server.#server, options.socketPath, 0o700, "CNI_SOCKET_IN_USE");
    return server;
  }

  /** Accepts no further call, waits for running ones, and removes the socket. */
  async close(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    const timer = this.#options.clock.setTimer(this.#limits.transferTimeoutMs, () => {
      for (const socket of this.#sockets) socket.destroy();
    });
    await closed;
    timer.cancel();
    removeSocket(this.#options.socketPath);
  }

  #serve(socket: Socket): void {
    const { connectionsMax, requestBytesMax, requestTimeoutMs } = this.#limits;
    const overloaded = this.#sockets.size >= connectionsMax;
    const timer = this.#options.clock.setTimer(requestTimeoutMs, () => socket.destroy());
    this.#sockets.add(socket);
    socket.on("error", () => socket.destroy());
    socket.on("close", () => {
      timer.cancel();
      this.#sockets.delete(socket);
    });
    if (overloaded) {
      this.#send(socket, busy(connectionsMax));
      return;
    }
    const parts: Buffer[] = [];
    let bytes = 0;
    socket.on("data", (part: Buffer) => {
      bytes += part.length;
      if (bytes <= requestBytesMax) parts.push(part);
      else if (!socket.writableEnded) this.#send(socket, tooLarge(requestBytesMax));
    });
    socket.on("end", () => {
      timer.cancel();
      if (bytes > requestBytesMax) return;
      const answering = this.#options
        .answer(Buffer.concat(parts))
        .then((answer) => this.#send(socket, answer));
      detach(action, answering, () => socket.destroy());
    });
  }

  /** Ignores a disconnected caller: the runtime repeats the call or removes the container. */
  #send(socket: Socket, { status, stdout }: CniAnswer): void {
    if (socket.destroyed) return;
    const timer = this.#options.clock.setTimer(this.#limits.transferTimeoutMs, () => socket.destroy());
    socket.end(Buffer.concat([Buffer.of(status), Buffer.from(stdout)]), () => {
      timer.cancel();
      socket.destroy();
    });
  }
}

function busy(connectionsMax: number): CniAnswer {
  return errorAnswer({
    cniVersion: newestCniVersion,
    code: cniErrorNumbers.tryAgainLater,
    msg: `serve the CNI call: ${connectionsMax} calls are in progress; try again later`,
  });
}

function tooLarge(requestBytesMax: number): CniAnswer {
  return errorAnswer({
    cniVersion: newestCniVersion,
    code: cniErrorNumbers.undecodable,
    msg: `read the CNI call: the request exceeds ${requestBytesMax} bytes; shorten the configuration`,
  });
}
