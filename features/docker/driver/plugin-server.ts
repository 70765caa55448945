/**
 * The plugin protocol of Docker: `POST /<Method>` with JSON over a unix socket that only root may use (mode
 * 0600). Engines send no content type. Connections, request size and request time are limited.
 *
 * A connection carries one call. An engine repeats an interrupted call without its body
 * (https://github.com/moby/moby/issues/35459), so it must never send one on an idle connection that is about to close.
 *
 * Source: https://docs.docker.com/engine/extend/plugin_api/
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { detach, guardServer } from "../../../base/defects/index.ts";
import { stopAccepting } from "../../../base/files/index.ts";
import { listenPrivately, removeSocket } from "../../../plugins/index.ts";
import type { PluginAnswer } from "./docker-plugin.ts";

const action = "answer a call of Docker";

export const pluginServerLimits = {
  /** Maximum number of concurrent calls; further connections are closed. */
  connectionsMax: 256,
  /** Body of a call; larger ones return 413. */
  bodyBytesMax: 1024 * 1024,
  /** Time limit for receiving a request. It also runs while the agent stalls, so it is long. */
  requestTimeoutMs: 60_000,
  /** Time after which a stop closes the connections that have sent no complete call. */
  closeGraceMs: 3000,
};

export type PluginServerLimits = Readonly<typeof pluginServerLimits>;

export interface PluginServerOptions {
  readonly socketPath: string;
  readonly answer: (method: string, body: Uint8Array) => Promise<PluginAnswer>;
  readonly limits?: Partial<PluginServerLimits>;
}

const contentType = "application/vnd.docker.plugins.v1.2+json";

export class PluginServer {
  readonly #options: PluginServerOptions;
  readonly #limits: PluginServerLimits;
  readonly #server: Server;
  /** Connections whose call has not arrived completely. */
  readonly #receiving = new Set<Socket>();

  private constructor(options: PluginServerOptions) {
    this.#options = options;
    this.#limits = { ...pluginServerLimits, ...options.limits };
    const { requestTimeoutMs, connectionsMax } = this.#limits;
    this.#server = guardServer(
      action,
      createServer(
        {
          requestTimeout: requestTimeoutMs,
          headersTimeout: requestTimeoutMs,
          connectionsCheckingInterval: 1000,
        },
        (request, response) => detach(action, this.#serve(request, response), () => response.destroy()),
      ),
    );
    this.#server.maxConnections = connectionsMax;
    this.#server.on("connection", (socket: Socket) => {
      this.#receiving.add(socket);
      socket.once("close", () => this.#receiving.delete(socket));
    });
  }

  /**
   * @throws DOCKER_SOCKET_IN_USE when another agent listens there or the path is not a socket, FILES_DIRECTORY_FAILED
   */
  static async listen(options: PluginServerOptions): Promise<PluginServer> {
    const server = new PluginServer(options);
    await listenPrivately(server.#server, options.socketPath, 0o755, "DOCKER_SOCKET_IN_USE");
    return server;
  }

  /** Accepts no further call, completes running ones, and removes the socket. */
  async close(): Promise<void> {
    const closed = stopAccepting(this.#server, this.#receiving);
    const late = setTimeout(() => {
      for (const socket of this.#receiving) socket.destroy();
    }, this.#limits.closeGraceMs);
    await closed;
    clearTimeout(late);
    removeSocket(this.#options.socketPath);
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await this.#read(request).catch(() => undefined);
    if (body === undefined) {
      request.destroy();
      return;
    }
    this.#receiving.delete(request.socket);
    if (body === "too large") {
      const text = `a call may have ${this.#limits.bodyBytesMax} bytes`;
      return send(response, { status: 413, body: { Err: text, Error: text } });
    }
    const method = (request.url ?? "").slice(1);
    const isPost = request.method === "POST";
    const text = "calls are POST /<Method>";
    send(
      response,
      isPost ? await this.#options.answer(method, body) : { status: 405, body: { Err: text, Error: text } },
    );
  }

  async #read(request: IncomingMessage): Promise<Buffer | "too large"> {
    const chunks: Buffer[] = [];
    let bytes = 0;
    for await (const chunk of request as AsyncIterable<Buffer>) {
      bytes += chunk.length;
      if (bytes <= this.#limits.bodyBytesMax) chunks.push(chunk);
    }
    return bytes > this.#limits.bodyBytesMax ? "too large" : Buffer.concat(chunks);
  }
}

function send(response: ServerResponse, { status, body }: PluginAnswer): void {
  const text = JSON.stringify(body);
  response.writeHead(status, {
    "content-type": contentType,
    "content-length": Buffer.byteLength(text),
    connection: "close",
  });
  response.end(text);
}
